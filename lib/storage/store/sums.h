// Sums: the checksums of blocks, kept in memory so that a read needs no page of the slot table.
// They lie beside the objects, in a list or in chunks of 64 blocks as the slots do, and take no
// more than a given number of bytes. A sum is that of the block's decided content, or unknown.
// Nothing depends on them: content that does not match its sum is compared with the table.
// Pure memory.
#pragma once
#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "storage/store/index.h"
#include "storage/store/options.h"
#include "storage/store/table_pages.h"
#include "storage/store/values.h"

namespace sp::store {

class Sums {
 public:
  explicit Sums(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // With version_unknown, unless it was put with its version.
  std::optional<BlockRead> find(const Object& object, uint32_t block);
  // `entry` is that of the block's slot. The sum stays unknown where its chunk would have to be
  // made, and there is no room or `may_grow` is false. With versions, only the blocks of an
  // object's newest version have sums.
  void put(Object& object, const Descriptor& entry, KeepSums kind, bool may_grow = true);
  void erase(Object& object, uint32_t block);
  void erase(Object& object);  // at the latest before it is destroyed
  // A read has found no sum. Where there is no room, objects that nobody reads make some, by and
  // by.
  void missed(KeepSums kind = KeepSums::yes);

  uint64_t bytes() const { return bytes_; }  // in use
  uint64_t memory_bytes() const;

 private:
  static constexpr uint32_t chunk_blocks = Object::chunk_blocks;
  using Chunk = std::array<uint64_t, chunk_blocks>;               // 0: unknown
  using ChunkNumbers = std::array<uint32_t, Object::chunks_max>;  // counted from 1; 0: none
  struct OfObject {
    Object* object = nullptr;              // null: unused
    Version version;                       // of all blocks with sums
    std::unique_ptr<ChunkNumbers> chunks;  // null: they are in the list
    [[no_unique_address]] BlockList<uint64_t> list;
    bool recent = true;
    bool is_optional = false;  // of KeepSums::where_read
  };
  static constexpr uint32_t slab_chunks = 64;
  // A chunk of scattered blocks is filled by as many reads of the table. A faster clock would
  // replace full chunks by nearly empty ones, under a load that is larger than the memory.
  static constexpr uint32_t misses_per_step = chunk_blocks;

  bool has_room(KeepSums kind) const;
  void count(const OfObject& known, int64_t bytes);
  void count_unpooled(const OfObject& known, int64_t bytes);
  OfObject& of(const Object& object) { return objects_[object.sums - 1]; }
  Chunk& chunk_at(uint32_t number) {
    return slabs_[(number - 1) / slab_chunks][(number - 1) % slab_chunks];
  }
  void add_object(Object& object, Version version, KeepSums kind);
  uint64_t sum_of(const OfObject& known, uint32_t block);
  void put_sum(OfObject& known, uint32_t block, uint64_t crc, bool may_grow);
  void change_form(Object& object, KeepSums kind);
  uint32_t make_chunk();
  void give_back(const OfObject& known, uint32_t& chunk);

  uint64_t bytes_max_, bytes_ = 0, optional_bytes_ = 0;
  uint64_t unpooled_bytes_ = 0;   // of bytes_: lists, and numbers of chunks
  std::deque<OfObject> objects_;  // by Object::sums; the clock goes round them
  std::vector<std::unique_ptr<Chunk[]>> slabs_;
  std::vector<uint32_t> objects_free_, chunks_free_;
  uint32_t chunks_made_ = 0, misses_ = 0;
  size_t hand_ = 0;
};

}  // namespace sp::store

// PartSource: gives the index and the single frames of parts, and downloads no more than that. A
// part without a usable index is downloaded whole, and packed again into the cache. Damage costs
// only the records that it touches, or hides.
// Thread rule: one reactor. The Index, the cache and the snapshots outlive it, and it its tasks.
#pragma once
#include <set>

#include "backup/stores/index.h"
#include "backup/stores/lru.h"
#include "backup/stores/part_cache.h"
#include "backup/stores/part_index.h"
#include "backup/stores/part_reader.h"
#include "platform/io/waits.h"

namespace sp::stores {

struct PartPlace {
  const StoredSnapshot* snapshot = nullptr;
  size_t number = 0;
  const PartName& name() const { return snapshot->parts[number]; }
};

struct OpenPart : PartIndex {
  PartPlace place;
  std::string path;
  bool is_repacked = false;  // its frames are only in the cache
  bool is_damaged = false;   // known only if it is repacked
};
using Records = std::vector<Record>;  // of data; each has passed its checksum

class PartSource {
 public:
  PartSource(io::Reactor& reactor, Index& index, PartCache& cache);

  // Damage is no error. It shows as lost extents, and as records that a frame lacks.
  Task<Result<std::shared_ptr<const OpenPart>>> open(PartPlace place);
  // Code::stale: the part has to be opened again.
  Task<Result<std::shared_ptr<const Records>>> read(std::shared_ptr<const OpenPart> part,
                                                    size_t frame);

 private:
  static constexpr size_t lanes = 8;

  io::TaskLock& lane_of(const PartName& part) { return lanes_[part.crc % lanes]; }
  Task<Result<std::string>> get_range(std::string path, uint64_t offset, size_t size);
  Task<Result<PartIndex>> download_index(OpenPart& part);
  Task<Result<std::string>> download_readable(OpenPart& part);
  Task<Status> repack(OpenPart& part);
  Task<Result<std::string>> download_frame(std::shared_ptr<const OpenPart> part, size_t frame);
  void forget_later(std::set<uint64_t>& keys, uint64_t key);
  std::optional<std::string> cached(const Frame& frame);
  std::shared_ptr<const Records> unpack(const OpenPart& part, size_t frame, std::string content);

  io::Reactor& reactor_;
  Index& index_;
  PartCache& cache_;
  std::deque<io::TaskLock> lanes_;  // so that nothing is downloaded twice at a time
  io::TaskLock large_download_;     // for the memory
  Lru<OpenPart> parts_;             // by the checksum of the path
  Lru<Records> frames_;             // by their checksum
  std::set<uint64_t> damaged_parts_, damaged_frames_;
  io::Timer damage_timer_;
};

}  // namespace sp::stores

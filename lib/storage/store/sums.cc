#include "storage/store/sums.h"

#include <algorithm>
#include <utility>

#include "platform/base/planted.h"

namespace sp::store {

std::optional<BlockRead> Sums::find(const Object& object, uint32_t block) {
  if (object.sums == 0) return std::nullopt;
  OfObject& known = of(object);
  known.recent = true;
  const uint64_t crc = sum_of(known, block);
  if (crc == 0) return std::nullopt;
  return BlockRead{known.version, crc};
}

uint64_t Sums::sum_of(const OfObject& known, uint32_t block) {
  if (!known.chunks) return known.list.find(block, 0);
  const uint32_t chunk = (*known.chunks)[block / chunk_blocks];
  return chunk == 0 ? 0 : chunk_at(chunk)[block % chunk_blocks];
}

void Sums::put(Object& object, const Descriptor& entry, KeepSums kind, bool may_grow) {
  const Version version =
      kind == KeepSums::with_versions ? Version::from_packed(entry.version) : version_unknown;
  if (object.sums != 0 && of(object).version != version &&
      !SP_PLANTED_BUG(store_sums_mix_versions)) {
    if (version < of(object).version) return erase(object, entry.block());
    erase(object);
  }
  if (object.sums != 0 && object.is_thin() != !of(object).chunks) change_form(object, kind);
  if (object.sums == 0) {
    if (!may_grow || !has_room(kind)) return;
    add_object(object, version, kind);
  }
  // A list is as one chunk: it grows once it is there.
  const bool grows = (may_grow || object.is_thin()) && has_room(kind);
  put_sum(of(object), entry.block(), entry.crc, grows);
}

void Sums::put_sum(OfObject& known, uint32_t block, uint64_t crc, bool may_grow) {
  if (!known.chunks) {
    const uint32_t place = known.list.place_of(block);
    if (known.list.has_at(place, block)) return known.list.replace(place, crc);
    if (!may_grow && known.list.size() > 0) return;
    const int64_t before = known.list.memory_bytes();
    known.list.insert(place, block, crc);
    return count_unpooled(known, known.list.memory_bytes() - before);
  }
  uint32_t& number = (*known.chunks)[block / chunk_blocks];
  if (number == 0) {
    if (!may_grow && *known.chunks != ChunkNumbers{}) return;
    number = make_chunk();
    count(known, sizeof(Chunk));
  }
  chunk_at(number)[block % chunk_blocks] = crc;
}

// The object has become thin, or is so no longer.
void Sums::change_form(Object& object, KeepSums kind) {
  std::vector<std::pair<uint32_t, uint64_t>> sums;
  for (uint32_t block = object.next_used(0); block < limits::blocks_per_object;
       block = object.next_used(block + 1))
    if (const uint64_t crc = sum_of(of(object), block); crc != 0) sums.emplace_back(block, crc);
  const Version version = of(object).version;
  erase(object);
  if (sums.empty() || !has_room(kind)) return;
  add_object(object, version, kind);
  for (const auto& [block, crc] : sums) put_sum(of(object), block, crc, has_room(kind));
}

void Sums::erase(Object& object, uint32_t block) {
  if (object.sums == 0) return;
  if (OfObject& known = of(object); !known.chunks) {
    const uint32_t place = known.list.place_of(block);
    if (!known.list.has_at(place, block)) return;
    if (known.list.size() == 1) return erase(object);
    const int64_t before = known.list.memory_bytes();
    known.list.erase(place);
    return count_unpooled(known, known.list.memory_bytes() - before);
  }
  auto& chunks = *of(object).chunks;
  uint32_t& number = chunks[block / chunk_blocks];
  if (number == 0) return;
  Chunk& chunk = chunk_at(number);
  chunk[block % chunk_blocks] = 0;
  // From the back: blocks are discarded from the front.
  if (std::any_of(chunk.rbegin(), chunk.rend(), [](uint64_t crc) { return crc != 0; })) return;
  give_back(of(object), number);
  if (std::all_of(chunks.begin(), chunks.end(), [](uint32_t other) { return other == 0; }))
    erase(object);
}

void Sums::erase(Object& object) {
  if (object.sums == 0) return;
  OfObject& known = of(object);
  if (known.chunks) {
    for (uint32_t& chunk : *known.chunks)
      if (chunk != 0) give_back(known, chunk);
    count_unpooled(known, -int64_t{sizeof(ChunkNumbers)});
  }
  count_unpooled(known, -int64_t{known.list.memory_bytes()});
  count(known, -int64_t{sizeof(OfObject)});
  known = {};
  objects_free_.push_back(std::exchange(object.sums, 0));
}

bool Sums::has_room(KeepSums kind) const {
  constexpr uint64_t step = sizeof(Chunk) + sizeof(OfObject) + sizeof(ChunkNumbers);
  return bytes_ + step <= bytes_max_ &&
         (kind != KeepSums::where_read || optional_bytes_ + step <= bytes_max_ / 3);
}

void Sums::count(const OfObject& known, int64_t bytes) {
  bytes_ += static_cast<uint64_t>(bytes);
  if (known.is_optional) optional_bytes_ += static_cast<uint64_t>(bytes);
}

void Sums::count_unpooled(const OfObject& known, int64_t bytes) {
  count(known, bytes);
  unpooled_bytes_ += static_cast<uint64_t>(bytes);
}

void Sums::missed(KeepSums kind) {
  if (has_room(kind) || bytes_ == 0 || ++misses_ % misses_per_step != 0) return;
  do {
    hand_ = (hand_ + 1) % objects_.size();
  } while (objects_[hand_].object == nullptr);
  if (!objects_[hand_].is_optional && has_room(KeepSums::yes)) return;
  if (!std::exchange(objects_[hand_].recent, false)) erase(*objects_[hand_].object);
}

void Sums::add_object(Object& object, Version version, KeepSums kind) {
  if (objects_free_.empty()) {
    objects_.emplace_back();
    objects_free_.push_back(static_cast<uint32_t>(objects_.size()));
  }
  object.sums = objects_free_.back();
  objects_free_.pop_back();
  OfObject& known = of(object);
  known.object = &object;
  known.version = version;
  known.is_optional = kind == KeepSums::where_read;
  count(known, sizeof(OfObject));
  if (object.is_thin()) return;
  known.chunks = std::make_unique<ChunkNumbers>();
  count_unpooled(known, sizeof(ChunkNumbers));
}

uint32_t Sums::make_chunk() {
  if (chunks_free_.empty()) {
    if (chunks_made_ % slab_chunks == 0)
      slabs_.push_back(std::make_unique_for_overwrite<Chunk[]>(slab_chunks));
    chunks_free_.push_back(++chunks_made_);
  }
  const uint32_t number = chunks_free_.back();
  chunks_free_.pop_back();
  chunk_at(number).fill(0);
  return number;
}

void Sums::give_back(const OfObject& known, uint32_t& chunk) {
  chunks_free_.push_back(std::exchange(chunk, 0));
  count(known, -int64_t{sizeof(Chunk)});
}

uint64_t Sums::memory_bytes() const {
  return slabs_.size() * slab_chunks * sizeof(Chunk) + objects_.size() * sizeof(OfObject) +
         unpooled_bytes_ + (objects_free_.capacity() + chunks_free_.capacity()) * sizeof(uint32_t);
}

}  // namespace sp::store

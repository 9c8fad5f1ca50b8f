#include "storage/store/block_map.h"

#include <algorithm>
#include <utility>

namespace sp::store {

namespace {

int break_between(uint32_t slot, uint32_t next) {
  return slot != no_slot && next != no_slot && next != slot + 1 ? 1 : 0;
}

// How many more breaks there are when the block between two others gets another slot.
int breaks_gained(uint32_t before, uint32_t old_slot, uint32_t slot, uint32_t after) {
  const auto around = [=](uint32_t middle) {
    return middle == no_slot ? break_between(before, after)
                             : break_between(before, middle) + break_between(middle, after);
  };
  return around(slot) - around(old_slot);
}

uint32_t breaks_among(std::span<const uint32_t> slots) {
  uint32_t breaks = 0, before = no_slot;
  for (const uint32_t slot : slots)
    if (slot != no_slot)
      breaks += static_cast<uint32_t>(break_between(std::exchange(before, slot), slot));
  return breaks;
}

}  // namespace

uint32_t ChunkPool::make() {
  if (!free_.empty()) {
    const uint32_t number = free_.back();
    free_.pop_back();
    return number;
  }
  if (made_ % slab_chunks == 0)
    slabs_.push_back(std::make_unique_for_overwrite<Chunk[]>(slab_chunks));
  return made_++;
}

uint64_t ChunkPool::memory_bytes() const {
  return slabs_.size() * slab_chunks * sizeof(Chunk) + free_.capacity() * 4 + other_bytes;
}

void BlockMap::add_breaks(ChunkPool& pool, int count) {
  breaks_ = static_cast<uint16_t>(breaks_ + count);
  pool.breaks += static_cast<uint64_t>(int64_t{count});
}

void BlockMap::clear(ChunkPool& pool) {
  add_breaks(pool, -int{breaks_});
  if (blocks_used() > 0) pool.filled--;
  pool.other_bytes -= std::exchange(list_, {}).memory_bytes();
  if (is_list()) return;
  for (const uint32_t chunk : chunks_->numbers)
    if ((chunk & run_flag) == 0) pool.give_back(chunk);
  pool.other_bytes -= sizeof(Chunks);
  chunks_.reset();
}

void BlockMap::prefetch_slot(const ChunkPool& pool, uint32_t block) const {
  if (is_list()) return prefetch_line(list_.blocks().data() + list_.size() / 2);
  const uint32_t chunk = chunks_->numbers[block / chunk_blocks];
  if ((chunk & run_flag) == 0) prefetch_line(&pool.at(chunk)[block % chunk_blocks]);
}

uint32_t BlockMap::next_used(const ChunkPool& pool, uint32_t from) const {
  if (is_list()) {
    const uint32_t place = list_.place_of(from);
    return place < list_.size() ? list_.blocks()[place] : limits::blocks_per_object;
  }
  for (uint32_t block = from; block < limits::blocks_per_object;) {
    if (chunks_->numbers[block / chunk_blocks] == no_chunk) {
      block = (block / chunk_blocks + 1) * chunk_blocks;
      continue;
    }
    if (slot(pool, block) != no_slot) return block;
    block++;
  }
  return limits::blocks_per_object;
}

void BlockMap::set_slot(ChunkPool& pool, uint32_t block, uint32_t slot) {
  if (!is_list()) {
    if (set_in_chunks(pool, block, slot)) become_list_if_smaller(pool);
    return;
  }
  set_in_list(pool, block, slot);
  // What is written from front to back lies in a row when the last block of a chunk comes.
  const bool may_have_row = slot != no_slot && block % chunk_blocks == chunk_blocks - 1;
  if (list_.size() > listed_max || (may_have_row && bytes_as_chunks() <= list_.memory_bytes()))
    become_chunks(pool);
}

void BlockMap::set_in_list(ChunkPool& pool, uint32_t block, uint32_t slot) {
  const uint32_t place = list_.place_of(block);
  const bool is_there = list_.has_at(place, block);
  if (!is_there && slot == no_slot) return;
  const auto slot_at = [this](uint32_t at) {
    return at < list_.size() ? list_.values()[at] : no_slot;
  };
  add_breaks(pool, breaks_gained(slot_at(place - 1), is_there ? slot_at(place) : no_slot, slot,
                                 slot_at(is_there ? place + 1 : place)));
  if (is_there && slot != no_slot) return list_.replace(place, slot);
  pool.other_bytes -= list_.memory_bytes();
  if (list_.size() == 0) pool.filled++;
  is_there ? list_.erase(place) : list_.insert(place, block, slot);
  if (list_.size() == 0) pool.filled--;
  pool.other_bytes += list_.memory_bytes();
}

bool BlockMap::set_in_chunks(ChunkPool& pool, uint32_t block, uint32_t slot) {
  const uint32_t old_slot = this->slot(pool, block), index = block % chunk_blocks;
  if (old_slot == slot) return false;
  if (old_slot == no_slot && chunks_->blocks_used++ == 0) pool.filled++;
  if (slot == no_slot && --chunks_->blocks_used == 0) pool.filled--;
  uint32_t& chunk = chunks_->numbers[block / chunk_blocks];
  const bool grows = (chunk & run_flag) != 0;
  if (grows) {
    const uint32_t made = pool.make();
    for (uint32_t i = 0; i < chunk_blocks; i++)
      pool.at(made)[i] = chunk == no_chunk ? no_slot : (chunk & ~run_flag) + i;
    chunk = made;
  }
  ChunkPool::Chunk& slots = pool.at(chunk);
  uint32_t before = no_slot, after = no_slot;
  for (uint32_t i = index; i > 0 && before == no_slot; i--) before = slots[i - 1];
  for (uint32_t i = index + 1; i < chunk_blocks && after == no_slot; i++) after = slots[i];
  add_breaks(pool, breaks_gained(before, old_slot, slot, after));
  slots[index] = slot;
  if (slot == no_slot && before == no_slot && after == no_slot) {
    pool.give_back(std::exchange(chunk, no_chunk));
  } else if (index == chunk_blocks - 1 && slots[0] < run_flag - chunk_blocks &&
             slot == slots[0] + index && std::ranges::count(slots, no_slot) == 0 &&
             breaks_among(slots) == 0) {
    pool.give_back(std::exchange(chunk, slots[0] | run_flag));
  }
  return grows || slot == no_slot;
}

uint32_t BlockMap::bytes_as_chunks() const {
  uint32_t bytes = sizeof(Chunks);
  if (!is_list()) {
    for (const uint32_t chunk : chunks_->numbers)
      if ((chunk & run_flag) == 0) bytes += sizeof(ChunkPool::Chunk);
    return bytes;
  }
  for (uint32_t place = 0, end = 0; place < list_.size(); place = end) {
    end = list_.place_of((list_.blocks()[place] / chunk_blocks + 1) * chunk_blocks);
    const auto slots = list_.values().subspan(place, end - place);
    if (slots.size() < chunk_blocks || breaks_among(slots) > 0) bytes += sizeof(ChunkPool::Chunk);
  }
  return bytes;
}

void BlockMap::make_chunks(ChunkPool& pool) {
  chunks_ = std::make_unique<Chunks>();
  chunks_->numbers.fill(no_chunk);
  pool.other_bytes += sizeof(Chunks);
}

void BlockMap::become_chunks(ChunkPool& pool) {
  BlockMap other;
  other.make_chunks(pool);
  for (uint32_t place = 0; place < list_.size(); place++)
    other.set_in_chunks(pool, list_.blocks()[place], list_.values()[place]);
  clear(pool);
  *this = std::move(other);
}

// Only when it is much smaller, so that an object does not change its form back and forth.
void BlockMap::become_list_if_smaller(ChunkPool& pool) {
  if (2 * blocks_used() * BlockList<uint32_t>::entry_bytes >= bytes_as_chunks()) return;
  BlockMap other;
  other.list_.reserve(blocks_used());
  pool.other_bytes += other.list_.memory_bytes();
  for (uint32_t block = next_used(pool, 0); block < limits::blocks_per_object;
       block = next_used(pool, block + 1))
    other.set_in_list(pool, block, slot(pool, block));
  clear(pool);
  *this = std::move(other);
}

uint32_t BlockMap::group_count() const {
  return is_list() ? (list_.size() + chunk_blocks - 1) / chunk_blocks : chunks_max;
}

uint32_t BlockMap::group_of(uint32_t block) const {
  return (is_list() ? list_.place_of(block) : block) / chunk_blocks;
}

BlockMap::Group BlockMap::group(const ChunkPool& pool, uint32_t index) const {
  if (index >= group_count()) return {};
  const uint32_t first = index * chunk_blocks;
  if (is_list()) {
    const uint32_t count = std::min(chunk_blocks, list_.size() - first);
    return {list_.blocks()[first], list_.blocks()[first + count - 1] + 1U,
            breaks_among(list_.values().subspan(first, count))};
  }
  const uint32_t chunk = chunks_->numbers[index];
  return {first, first + chunk_blocks, (chunk & run_flag) != 0 ? 0 : breaks_among(pool.at(chunk))};
}

uint32_t BlockMap::count_breaks(const ChunkPool& pool) const {
  if (is_list()) return breaks_among(list_.values());
  uint32_t breaks = 0;
  for (uint32_t index = 0; index < chunks_max; index++) breaks += group(pool, index).breaks;
  return breaks;
}

SavedSlots BlockMap::save(const ChunkPool& pool, bool may_list, std::vector<uint32_t>& out) const {
  SavedSlots saved;
  if (is_list() && may_list) {
    saved.listed = list_.size();
    out.insert(out.end(), list_.values().begin(), list_.values().end());
    const auto blocks = list_.blocks();
    for (size_t i = 0; i < blocks.size(); i += 2)
      out.push_back(blocks[i] | (i + 1 < blocks.size() ? uint32_t{blocks[i + 1]} << 16 : 0));
    return saved;
  }
  for (uint32_t block = next_used(pool, 0); block < limits::blocks_per_object;) {
    const uint32_t index = block / chunk_blocks, first = index * chunk_blocks;
    if (!is_list() && (chunks_->numbers[index] & run_flag) != 0) {
      saved.runs |= static_cast<uint16_t>(1U << index);
      out.push_back(slot(pool, first));
    } else {
      saved.filled |= static_cast<uint16_t>(1U << index);
      for (uint32_t i = 0; i < chunk_blocks; i++) out.push_back(slot(pool, first + i));
    }
    block = next_used(pool, first + chunk_blocks);
  }
  return saved;
}

void BlockMap::restore(ChunkPool& pool, SavedSlots saved, Bytes bytes) {
  if ((saved.runs | saved.filled) == 0) {
    list_.reserve(saved.listed);
    pool.other_bytes += list_.memory_bytes();
    const Bytes blocks = bytes.subspan(size_t{saved.listed} * sizeof(uint32_t));
    for (size_t i = 0; i < saved.listed; i++)
      set_in_list(pool, load<uint16_t>(blocks.subspan(i * sizeof(uint16_t))),
                  load<uint32_t>(bytes.subspan(i * sizeof(uint32_t))));
    return;
  }
  make_chunks(pool);
  for (uint32_t index = 0; index < chunks_max; index++) {
    if ((saved.runs >> index & 1) != 0) {
      chunks_->numbers[index] = load<uint32_t>(bytes) | run_flag;
      bytes = bytes.subspan(sizeof(uint32_t));
      chunks_->blocks_used += chunk_blocks;
    } else if ((saved.filled >> index & 1) != 0) {
      chunks_->numbers[index] = pool.make();
      ChunkPool::Chunk& slots = pool.at(chunks_->numbers[index]);
      slots = load<ChunkPool::Chunk>(bytes);
      bytes = bytes.subspan(sizeof slots);
      add_breaks(pool, static_cast<int>(breaks_among(slots)));
      chunks_->blocks_used +=
          chunk_blocks - static_cast<uint32_t>(std::ranges::count(slots, no_slot));
    }
  }
  if (blocks_used() > 0) pool.filled++;
  become_list_if_smaller(pool);
}

}  // namespace sp::store

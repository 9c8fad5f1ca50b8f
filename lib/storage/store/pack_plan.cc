#include "storage/store/pack_plan.h"

#include <algorithm>
#include <bit>

namespace sp::store {

namespace {

constexpr uint32_t objects_per_search = 512, cells_per_search = 4096;
constexpr uint32_t vacate_tries_max = 16;
constexpr size_t read_objects_max = 4096, cells_tried_max = 16384, damaged_slots_max = 4096;

}  // namespace

void PackPlan::begin_forced_pass() {
  has_changed_ = is_forced_ = true;
  is_in_pass_ = false;
}

void PackPlan::note_scattered_read(ObjectId object) {
  if (read_scattered_.size() < read_objects_max) read_scattered_.insert(object);
}

void PackPlan::note_damage(uint32_t slot) {
  if (damaged_.size() < damaged_slots_max) damaged_.insert(slot);
}

bool PackPlan::has_damage(std::span<const uint32_t> slots) const {
  return std::ranges::any_of(slots, [this](uint32_t slot) {
    return damaged_.contains(slot) || state_.table().lost().contains(slot);
  });
}

bool PackPlan::begin_pass() {
  if (!std::exchange(has_changed_, false) && blocks_at_begin_ == state_.blocks_decided())
    return false;
  is_in_pass_ = true;
  blocks_at_begin_ = state_.blocks_decided();
  cursor_.emplace();
  vacate_tries_ = vacate_tries_max;
  cells_tried_.clear();
  return true;
}

PackPlan::Batch PackPlan::next(const PackRequest& request) {
  if (!is_in_pass_ && !begin_pass()) return {Batch::Kind::end_of_pass};
  find_chunks(request);
  // Large writes need free cells too.
  const SlotTable& table = state_.table();
  const uint64_t reserve = uint64_t{table.free_count()} / cell_slots * free_cells_percent_ / 100;
  const uint32_t cells = table.free_cells();
  if (cells < reserve + (chunks_.empty() ? 0 : 1) && vacate_tries_ > 0)
    return vacate_batch(request.batch_blocks);
  if (cells == 0) chunks_.clear();
  if (!chunks_.empty()) return pack_batch(cells, request.batch_blocks);
  if (cursor_) return {};
  is_in_pass_ = is_forced_ = false;
  return {Batch::Kind::end_of_pass};
}

void PackPlan::batch_ended(Batch::Kind kind, uint32_t blocks_moved) {
  if (kind == Batch::Kind::vacate) {
    vacate_tries_--;
    has_vacated_ = blocks_moved > 0;
  } else if (blocks_moved > 0) {
    // Their old cells are emptier now.
    vacate_tries_ = std::min(vacate_tries_ + (has_vacated_ ? 4 : 1), vacate_tries_max);
  }
}

void PackPlan::find_chunks(const PackRequest& request) {
  if (!chunks_.empty() || !cursor_) return;
  const auto is_full = [&] { return chunks_.size() * cell_slots >= request.batch_blocks; };
  // Only half of a batch, so that steady reads cannot keep a pass from its end.
  for (uint32_t seen = 0; seen < objects_per_search && !read_scattered_.empty() &&
                          chunks_.size() * cell_slots * 2 < request.batch_blocks;
       seen++) {
    if (const Object* const object = state_.find(*read_scattered_.begin()))
      add_chunks(*object, badly_scattered_breaks, 0);
    read_scattered_.erase(read_scattered_.begin());
  }
  uint32_t seen = 0;
  const auto [first_set, after] = *cursor_;
  for (auto set = state_.sets().lower_bound(first_set); set != state_.sets().end(); ++set) {
    const auto& objects = set->second.objects;
    for (auto at = objects.first_after(set->first == first_set ? after : ObjectId());
         at != objects.end(); ++at) {
      const uint16_t written = at->take_written();
      add_chunks(*at, request.breaks_min, is_forced_ ? 0 : written);
      cursor_.emplace(set->first, at->id);
      if (++seen == objects_per_search || is_full()) return;
    }
  }
  cursor_.reset();
}

void PackPlan::add_chunks(const Object& object, uint32_t breaks_min, uint32_t skipped_mask) {
  if (object.breaks() < scattered_breaks) return;
  for (uint32_t index = 0; index < object.group_count(); index++) {
    const auto [first, end, breaks] = object.group(index);
    if (breaks >= breaks_min && (skipped_mask & Object::chunks_of(first, end - first)) == 0)
      chunks_.insert({object.id, index});
    else if (breaks >= scattered_breaks)
      has_changed_ = true;
  }
}

PackPlan::Batch PackPlan::pack_batch(uint32_t cells, uint32_t blocks_max) {
  Batch batch;
  for (size_t blocks = 0; !chunks_.empty() && batch.groups.size() < cells && blocks < blocks_max;) {
    const ChunkId chunk = chunks_.extract(chunks_.begin()).value();
    const Object* const object = state_.find(chunk.object);
    if (object == nullptr) continue;
    const auto [first, end, breaks] = object->group(chunk.index);
    if (breaks < scattered_breaks) continue;
    std::vector<uint32_t> slots;
    for (uint32_t block = object->next_used(first); block < end;
         block = object->next_used(block + 1))
      slots.push_back(object->slot(block));
    has_changed_ = true;
    // A write can stay undecided for days, and each pass would move the other blocks in vain.
    if (has_damage(slots) || state_.has_undecided(chunk.object, first, end - first)) continue;
    blocks += slots.size();
    batch.groups.push_back(std::move(slots));
  }
  return batch;
}

PackPlan::Batch PackPlan::vacate_batch(uint32_t blocks_max) {
  const SlotTable& table = state_.table();
  const uint32_t cells = table.slot_count() / cell_slots;
  std::vector<std::pair<uint32_t, uint32_t>> by_use;  // slots that are not free, and the cell
  uint64_t gaps = 0;
  for (uint32_t seen = 0; seen < std::min(cells, cells_per_search); seen++) {
    const auto free = static_cast<uint32_t>(std::popcount(table.free_bits(window_)));
    if (free > 0 && free < cell_slots) {
      by_use.emplace_back(cell_slots - free, window_);
      gaps += free;
    }
    window_ = (window_ + 1) % cells;
  }
  std::ranges::sort(by_use);
  if (cells_tried_.size() > cells_tried_max) cells_tried_.clear();
  Batch batch{Batch::Kind::vacate};
  receivers_.clear();
  uint32_t blocks = 0;
  for (const auto& [used, cell] : by_use) {
    gaps -= cell_slots - used;
    if (!receivers_.empty() || blocks >= blocks_max || blocks + used > gaps) {
      receivers_.push_back(cell);
      continue;
    }
    if (!cells_tried_.insert(cell).second) continue;
    std::vector<uint32_t> slots;
    for (uint32_t slot = cell * cell_slots; slot < (cell + 1) * cell_slots; slot++)
      if (table.owned(slot)) slots.push_back(slot);
    if (slots.size() != used || has_damage(slots)) continue;
    blocks += used;
    batch.groups.push_back(std::move(slots));
  }
  return batch;
}

bool PackPlan::may_vacate(std::span<const StoredBlock> blocks) const {
  for (size_t i = 1; i < blocks.size(); i++) {
    if (blocks[i].slot != blocks[i - 1].slot + 1 || blocks[i].object != blocks[i - 1].object)
      continue;
    const Object& object = *state_.find(blocks[i].object);
    const uint32_t group = object.group_of(blocks[i].block);
    if (group == object.group_of(blocks[i - 1].block) &&
        object.group(group).breaks < scattered_breaks)
      return false;
  }
  return true;
}

bool PackPlan::take_targets(Batch::Kind kind, uint32_t count, std::vector<uint32_t>& slots) {
  SlotTable& table = state_.table();
  if (kind == Batch::Kind::pack) return table.allocate_in_cell(count, slots);
  const size_t before = slots.size();
  while (slots.size() < before + count && !receivers_.empty()) {
    const uint64_t free = table.free_bits(receivers_.back());
    if (free == 0) {
      receivers_.pop_back();
      continue;
    }
    slots.push_back(receivers_.back() * cell_slots + static_cast<uint32_t>(std::countr_zero(free)));
    table.take(slots.back());
  }
  if (slots.size() == before + count) return true;
  for (; slots.size() > before; slots.pop_back()) table.release(slots.back());
  return false;
}

}  // namespace sp::store

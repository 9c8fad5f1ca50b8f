// Sums of StoreImpl (sums.h): which sets have them, and how they are learned from the slot table.
// Blocks that are decided while their set has sums bring their own (state.cc).
#include <algorithm>

#include "platform/base/planted.h"
#include "storage/store/store_impl.h"

namespace sp::store {

void StoreImpl::keep_sums(SetId id, KeepSums kind) {
  SetState* const set = state_.find_set(id);
  if (failure_ || set == nullptr || set->sums == kind || options_.sums_bytes_per_tib == 0) return;
  for (Object& object : set->objects) state_.sums().erase(object);
  set->sums = kind;
  if (kind == KeepSums::no || kind == KeepSums::where_read || set->objects.empty()) return;
  // A sweep that is under way goes on, for a whole lap from where it is.
  sweep_.pages_left = state_.table().table_page_count();
  if (!std::exchange(sweep_.active, true)) sweep_.timer.arm(sweep_pause, [this] { sweep_table(); });
}

// `only`: of other objects just those sums that have their chunk already. No sweep comes for
// KeepSums::where_read, so there an object that was read takes its sums from any page.
void StoreImpl::learn_sums(uint32_t page, const Object* only) {
  const SlotTable& table = state_.table();
  const uint32_t first = page * disk::slots_per_table_page;
  const uint32_t end = first + std::min(disk::slots_per_table_page, table.slot_count() - first);
  Object* object = nullptr;
  for (uint32_t slot = first; slot < end; slot++) {
    const Descriptor* const entry = table.find(slot);
    if (entry == nullptr || !entry->used() || entry->block() >= limits::blocks_per_object) continue;
    if (object == nullptr || object->id != entry->object_id())
      object = state_.find(entry->object_id());
    const SetState* const set = object == nullptr ? nullptr : state_.find_set(object->set);
    if (set == nullptr || set->sums == KeepSums::no) continue;
    const bool grows =
        only == object || (set->sums == KeepSums::where_read ? object->sums != 0 : only == nullptr);
    // Else it is of a block that was replaced, or of a write that is not decided.
    if (object->slot(entry->block()) == slot || SP_PLANTED_BUG(store_learns_sums_of_old_entries))
      state_.sums().put(*object, *entry, set->sums, grows);
  }
}

// Some pages at a time. The slower the device answers, the longer it is left alone.
void StoreImpl::sweep_table() {
  if (failure_) return;
  SlotTable& table = state_.table();
  std::vector<uint32_t> pages;
  for (uint32_t looked = 0;
       sweep_.pages_left > 0 && pages.size() < sweep_batch_pages && looked < sweep_looked_max;
       looked++, sweep_.pages_left--) {
    const uint32_t page = sweep_.page;
    sweep_.page = (page + 1) % table.table_page_count();
    const SlotTable::PageState state = table.state(page);
    if (state.sequence != 0 || state.dirty_since != 0) pages.push_back(page);
  }
  sweep_.batch = std::move(pages);
  loader_.load(*disk_, sweep_.batch, [this, began = host_.clock.now()](Result<PagePins> loaded) {
    if (failure_) return;
    if (!loaded.ok()) return fail(std::move(loaded).error());
    for (const uint32_t page : sweep_.batch) learn_sums(page, nullptr);
    loaded->release();
    state_.table().pages().trim();
    sweep_.active = sweep_.pages_left > 0;
    if (!sweep_.active) return;
    const io::Duration pause = sweep_pause_factor * (host_.clock.now() - began);
    sweep_.timer.arm(std::max<io::Duration>(sweep_pause, pause), [this] { sweep_table(); });
  });
}

// The pages of these blocks of a read are in memory.
void StoreImpl::learn_sums_of(ObjectId id, std::span<const uint32_t> pages) {
  const Object* const object = state_.find(id);
  const KeepSums kind = object == nullptr ? KeepSums::no : state_.find_set(object->set)->sums;
  if (kind == KeepSums::no) return;
  state_.sums().missed(kind);
  for (const uint32_t page : pages) learn_sums(page, object);
}

}  // namespace sp::store

// The second attempt to open a disk whose metadata is damaged (store/damage.h).
#include <algorithm>

#include "storage/store/recovery.h"

namespace sp::store {

void Recovery::begin_damaged(Damage damage) {
  replay_.pins.release();
  damage_ = std::move(damage);
  host_.reactor.post([self = shared_from_this()] {
    Options options = self->options_;
    options.verify_only = options.ignore_saved_index = true;
    auto disk = self->store_->take_disk();
    self->store_.reset();
    const auto second =
        std::make_shared<Recovery>(self->host_, std::move(disk), options, std::move(self->opened_));
    second->damage_ = std::move(self->damage_);
    second->run();
  });
}

bool Recovery::passes_over_damage() {
  if (!damage_ || options_.tolerates != Tolerance::all) return false;
  damage_->may_be_outdated = true;
  return true;
}

bool Recovery::is_bit_lost(uint32_t slot) const {
  const uint32_t page = store_->state().table().owning_page_of(slot);
  return damage_ && lost_bit_pages_.contains(page);
}

void Recovery::lose_page(uint32_t page) {
  SlotTable& table = store_->state().table();
  // A table page counts as empty from here on. A bit page is never read again.
  table.load_page_state(page, table.is_bit_page(page) ? homes_[page].sequence : 0, tail_);
  if (table.is_bit_page(page)) lost_bit_pages_.insert(page);
  // Without its bits, each entry counts, also that of a block that was discarded.
  if (table.is_bit_page(page) && passes_over_damage()) return;
  damage_->lost_pages.push_back({page, homes_[page].sequence});
  if (table.is_bit_page(page)) return;
  const uint32_t first = page * disk::slots_per_table_page;
  for (uint32_t slot = first; slot - first < disk::slots_per_table_page && slot < bounds_.slots;
       ++slot)
    if (owned_bits_.test(slot) && !claimed_[slot]) damage_->orphans.push_back({slot});
}

// The record that announces the newest image may have been on a lost page of the log.
void Recovery::expect_newest_home(uint32_t page, Bytes even_home, Bytes odd_home) {
  for (const Bytes bytes : {even_home, odd_home}) {
    const auto home = open_table_home(bytes, superblock_, page);
    if (home.ok() && home->sequence > homes_[page].sequence)
      homes_[page] = {home->sequence, home_complete, tail_};
  }
}

// Without the owned bits, both the old and the new slot of a moved block count.
void Recovery::note_twin(const EntryBatch::Item& item) {
  store_->state().table().clear(item.slot, tail_);
  const Object* const object = store_->state().find(item.entry.object_id());
  if (object == nullptr || item.entry.block() >= limits::blocks_per_object) return;
  const uint32_t taken = object->slot(item.entry.block());
  const Descriptor* const entry = taken == no_slot ? nullptr : store_->state().table().find(taken);
  if (entry != nullptr && entry->version == item.entry.version) twins_.emplace_back(item, taken);
}

// The old slot may have been discarded, so the content decides.
void Recovery::read_twins() {
  if (twins_.empty()) return read_unvouched();
  const MutableBytes into = chunk_.mutable_bytes().first(page_bytes);
  device_->read(store_->state().table().slot_offset(twins_.back().first.slot), into,
                [self = shared_from_this(), into](const Status& status) {
                  const auto [twin, taken] = self->twins_.back();
                  self->twins_.pop_back();
                  Object* const object = self->store_->state().find(twin.entry.object_id());
                  if (status.ok() && crc64(into) == twin.entry.crc && object != nullptr &&
                      object->slot(twin.entry.block()) == taken) {
                    object->set_slot(twin.entry.block(), twin.slot);
                    self->store_->state().table().load_entry(twin.slot, twin.entry);
                    self->store_->state().table().clear(taken, self->tail_);
                  }
                  self->read_twins();
                });
}

// Other content shows that the slot was free.
void Recovery::read_unvouched() {
  if (unvouched_.empty()) return read_orphans(0);
  const MutableBytes into = chunk_.mutable_bytes().first(page_bytes);
  device_->read(store_->state().table().slot_offset(unvouched_.back().slot), into,
                [self = shared_from_this(), into](const Status& status) {
                  const Orphan one = self->unvouched_.back();
                  self->unvouched_.pop_back();
                  if (status.ok() && crc64(into) != one.entry.crc && !one.entry.lost() &&
                      self->store_->state().table().owned(one.slot))
                    self->store_->state().disown(one.slot, one.entry, self->tail_);
                  self->read_unvouched();
                });
}

void Recovery::read_orphans(size_t index) {
  if (index == std::min(damage_->orphans.size(), orphans_read_max)) {
    // The record of a set may have been on a lost page too.
    for (auto& [id, set] : store_->state().sets())
      if (!set.record && !set.objects.empty() && damage_->may_be_outdated)
        set.record = SetRecord{.set = id};
    store_->set_damage(*damage_);
    return start();
  }
  const MutableBytes into = chunk_.mutable_bytes().first(page_bytes);
  device_->read(store_->state().table().slot_offset(damage_->orphans[index].slot), into,
                [self = shared_from_this(), index](const Status& status) {
                  if (status.ok())
                    self->damage_->orphans[index].crc =
                        crc64(self->chunk_.bytes().first(page_bytes));
                  self->read_orphans(index + 1);
                });
}

}  // namespace sp::store

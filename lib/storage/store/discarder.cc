#include "storage/store/discarder.h"

#include <algorithm>
#include <utility>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/log_page.h"

namespace sp::store {

namespace {

constexpr size_t stretches_per_command_max = 32;
constexpr size_t stretches_per_turn_max = 4096;
// After a command the drive is left alone nine times as long as it took, and at least this long.
constexpr auto discard_pause_min = std::chrono::milliseconds(2);
constexpr int discard_pause_factor = 9;

}  // namespace

Discarder::Discarder(io::Host& host, SlotTable& table, const Options& options,
                     Callback<void()> slots_returned)
    : host_(host),
      table_(table),
      stretch_slots_(options.discard_stretch_slots),
      shift_(table.slot_offset(0) / page_bytes % stretch_slots_),
      delay_(options.discard_delay),
      slots_returned_(std::move(slots_returned)),
      timer_(host.reactor) {}

void Discarder::start(io::Disk& disk) {
  if (!disk.traits().wants_discards) return;
  disk_ = &disk;
  ages_.assign((table_.slot_count() + shift_ + stretch_slots_ - 1) / stretch_slots_, Age::fresh);
  at_ = 0;
  busy_ = true;
  go_on();  // this pass only lets all of them ripen
}

void Discarder::stop() {
  ages_.clear();
  timer_.cancel();
}

bool Discarder::discard_all() {
  if (ages_.empty()) return false;
  std::fill(ages_.begin(), ages_.end(), Age::ripe);
  at_ = 0;
  busy_ = true;
  if (!under_way_) timer_.arm(discard_pause_min, [this] { go_on(); });
  return true;
}

uint32_t Discarder::first_slot(size_t stretch) const {
  const uint64_t shifted = std::max<uint64_t>(uint64_t{stretch} * stretch_slots_, shift_);
  return static_cast<uint32_t>(std::min<uint64_t>(shifted - shift_, table_.slot_count()));
}

bool Discarder::is_due(size_t stretch) const {
  return stretch < ages_.size() && ages_[stretch] == Age::ripe &&
         table_.all_free(first_slot(stretch), first_slot(stretch + 1));
}

void Discarder::await_pass() {
  busy_ = true;
  at_ = 0;
  timer_.arm(delay_, [this] { go_on(); });
}

void Discarder::go_on() {
  const size_t turn_end = std::min(at_ + stretches_per_turn_max, ages_.size());
  // One that is not wholly free is done, too: it becomes fresh with the next slot that is freed.
  for (; at_ < turn_end && !is_due(at_); at_++)
    ages_[at_] = ages_[at_] == Age::fresh ? Age::ripe : Age::done;
  if (at_ < turn_end) {
    // Writes go on meanwhile, so most of the free slots stay theirs.
    const size_t count_max =
        std::clamp<size_t>(table_.free_count() / 4 / stretch_slots_, 1, stretches_per_command_max);
    const size_t first = at_;
    while (at_ - first < count_max && is_due(at_)) ages_[at_++] = Age::done;
    return discard(first_slot(first), first_slot(at_));
  }
  if (at_ < ages_.size()) return timer_.arm(discard_pause_min, [this] { go_on(); });
  busy_ = false;
  if (std::any_of(ages_.begin(), ages_.end(), [](Age age) { return age != Age::done; }))
    await_pass();
}

void Discarder::discard(uint32_t first, uint32_t end) {
  SP_PROBE(store_free_space_discarded);
  if (!SP_PLANTED_BUG(store_allocates_what_is_being_discarded)) {
    held_first_ = first;
    held_end_ = end;
  }
  for (uint32_t slot = held_first_; slot < held_end_; slot++) table_.take(slot);
  begun_ = host_.clock.now();
  under_way_ = true;
  disk_->discard(table_.slot_offset(first), uint64_t{end - first} * page_bytes,
                 [this](const Status& status) { discarded(status); });
}

// A discard is a hint. Whether the drive still works, the store learns from its reads and writes.
void Discarder::discarded(const Status& status) {
  if (status.ok()) bytes_discarded_ += uint64_t{slots_held()} * page_bytes;
  for (uint32_t slot = held_first_; slot < held_end_; slot++) table_.release(slot);
  held_first_ = held_end_ = 0;
  under_way_ = false;
  if (ages_.empty()) return;
  const io::Duration pause = (host_.clock.now() - begun_) * discard_pause_factor;
  timer_.arm(std::max<io::Duration>(pause, discard_pause_min), [this] { go_on(); });
  slots_returned_();
}

}  // namespace sp::store

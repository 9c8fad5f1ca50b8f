// Discarder: tells a drive which space of the store is free, so that flash need not keep it.
//
// The unit is a *stretch*, an aligned MiB of slots. A pass goes over all stretches each
// Options::discard_delay. It discards those that are wholly free and had no slot freed since the
// pass before. So space that is soon used again costs no command, and what was deleted by mistake
// stays readable for sp-disk-read(8) that long. Slots are out of allocation while their discard is
// under way, so no write can meet it. Nothing is remembered on the disk: after an opening all free
// space is discarded once more. Thread rule: the store's.
#pragma once
#include <cstdint>
#include <vector>

#include "platform/io/host.h"
#include "storage/store/options.h"
#include "storage/store/slot_table.h"

namespace sp::store {

class Discarder {
 public:
  // `slots_returned` is called when a discard has ended; it may destroy everything.
  Discarder(io::Host& host, SlotTable& table, const Options& options,
            Callback<void()> slots_returned);

  // Once the first round of the session is durable: before that a free slot may hold a cap that is
  // still needed. Does nothing on a disk that wants no discards. `disk` outlives it.
  void start(io::Disk& disk);
  void stop();
  // Begins a pass at once in which all free stretches are due, also those that were discarded
  // before. False: it does not work on this disk.
  bool discard_all();
  void freed(uint32_t slot) {
    if (ages_.empty()) return;
    ages_[(slot + shift_) / stretch_slots_] = Age::fresh;
    if (!busy_) await_pass();
  }

  uint32_t slots_held() const { return held_end_ - held_first_; }
  uint64_t bytes_discarded() const { return bytes_discarded_; }
  uint64_t memory_bytes() const { return ages_.size(); }

 private:
  enum class Age : uint8_t { done, ripe, fresh };
  uint32_t first_slot(size_t stretch) const;
  bool is_due(size_t stretch) const;
  void await_pass();
  void go_on();
  void discard(uint32_t first, uint32_t end);
  void discarded(const Status& status);

  io::Host& host_;
  SlotTable& table_;
  uint32_t stretch_slots_;
  uint64_t shift_;  // of slot 0 within its stretch
  io::Duration delay_;
  Callback<void()> slots_returned_;
  io::Disk* disk_ = nullptr;
  std::vector<Age> ages_;   // by stretch; empty while it does not work
  size_t at_ = 0;           // of the pass
  bool busy_ = false;       // a pass is going on, or its timer is armed
  bool under_way_ = false;  // a command
  uint32_t held_first_ = 0, held_end_ = 0;
  io::Instant begun_;
  uint64_t bytes_discarded_ = 0;
  io::Timer timer_;
};

}  // namespace sp::store

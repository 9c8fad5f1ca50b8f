// SlotIo: reads and writes lists of slots with few commands, outside the rounds of a store.
//
// It holds no slot. A read of a slot that is freed and written meanwhile returns anything.
// Thread rule: the store's. The caller's memory and lists live until the completion, which never
// runs inside the call, and not at all if the disk is destroyed first.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "storage/store/state.h"
#include "storage/store/table_loader.h"

namespace sp::store {

class SlotIo {
 public:
  using Identified = std::function<void(Result<std::vector<StoredBlock>>)>;

  SlotIo(io::Disk& disk, State& state, TableLoader& loader)
      : disk_(disk), state_(state), loader_(loader) {}

  // The decided blocks in these ascending slots, as of the completion. An error is one of the slot
  // table, which the store does not survive.
  void identify(std::vector<uint32_t> slots, Identified done);
  // Block i of `into` gets slots[i], unless that is no_slot. At least one is not. The commands
  // ascend, and one command reads across gaps of up to `gap_slots_max`.
  void read(std::span<const uint32_t> slots, std::byte* into, uint32_t gap_slots_max,
            io::DiskDone done);
  // The same, and sets is_intact of each block.
  void verify(std::span<StoredBlock> blocks, std::byte* into, uint32_t gap_slots_max,
              std::function<void()> done);
  // The blocks are durable at the completion. The store does not survive an error.
  void write(std::span<const uint32_t> slots, const std::byte* from, io::DiskDone done);

 private:
  struct Run {
    uint32_t slot = 0, count = 0;
    uint32_t index = 0;  // in the caller's list
  };
  struct Transfer;
  static std::shared_ptr<Transfer> transfer_of(std::span<const uint32_t> slots);
  void start_read(const std::shared_ptr<Transfer>& transfer, uint32_t gap_slots_max);
  void read_run(const std::shared_ptr<Transfer>& transfer, const Run& run);
  void read_joined(const std::shared_ptr<Transfer>& transfer, std::span<const Run> runs);

  io::Disk& disk_;
  State& state_;
  TableLoader& loader_;
  // A bad sector stays in its slot after the repair, and a drive may take seconds to fail on it.
  bool has_bad_sectors_ = false;
};

// How many commands these slots take in their present order.
uint32_t count_runs(std::span<const uint32_t> slots);

}  // namespace sp::store

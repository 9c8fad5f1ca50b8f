#include "storage/store/slot_io.h"

#include <algorithm>
#include <cstring>

#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "storage/store/log_page.h"
#include "storage/store/needs.h"

namespace sp::store {

struct SlotIo::Transfer {
  std::vector<Run> runs;
  std::byte* into = nullptr;
  std::span<StoredBlock> blocks;  // of verify()
  size_t commands_open = 0;
  Status status;
  io::DiskDone done;

  void end_command() {
    if (--commands_open == 0) done.call_once(std::move(status));
  }
};

uint32_t count_runs(std::span<const uint32_t> slots) {
  uint32_t runs = 0;
  for (size_t i = 0; i < slots.size(); i++)
    if (slots[i] != no_slot && (i == 0 || slots[i] != uint64_t{slots[i - 1]} + 1)) runs++;
  return runs;
}

std::shared_ptr<SlotIo::Transfer> SlotIo::transfer_of(std::span<const uint32_t> slots) {
  auto transfer = std::make_shared<Transfer>();
  std::vector<Run>& runs = transfer->runs;
  for (uint32_t i = 0; i < slots.size(); i++) {
    if (slots[i] == no_slot) continue;
    if (i == 0 || slots[i] != uint64_t{slots[i - 1]} + 1) runs.push_back({slots[i], 0, i});
    runs.back().count++;
  }
  SP_ASSERT(!runs.empty());
  std::ranges::sort(runs, {}, &Run::slot);
  return transfer;
}

void SlotIo::identify(std::vector<uint32_t> slots, Identified done) {
  const std::vector<uint32_t> pages = pages_of(slots);
  auto loaded = [this, slots = std::move(slots), done = std::move(done)](Result<PagePins> pins) {
    if (!pins.ok()) return done(std::move(pins).error());
    std::vector<StoredBlock> blocks;
    for (const uint32_t slot : slots) {
      if (!state_.table().owned(slot)) continue;
      const Descriptor& entry = state_.table().descriptor(slot);
      const Object* const object = state_.find(entry.object_id());
      if (object == nullptr || entry.block() >= limits::blocks_per_object ||
          object->slot(entry.block()) != slot)
        continue;
      blocks.push_back({slot, object->id, object->set, entry.block(),
                        Version::from_packed(entry.version), entry.crc});
    }
    pins->release();
    state_.table().pages().trim();
    done(std::move(blocks));
  };
  loader_.load(disk_, pages, std::move(loaded));
}

void SlotIo::read(std::span<const uint32_t> slots, std::byte* into, uint32_t gap_slots_max,
                  io::DiskDone done) {
  const auto transfer = transfer_of(slots);
  transfer->into = into;
  transfer->done = std::move(done);
  start_read(transfer, gap_slots_max);
}

void SlotIo::verify(std::span<StoredBlock> blocks, std::byte* into, uint32_t gap_slots_max,
                    std::function<void()> done) {
  std::vector<uint32_t> slots;
  for (StoredBlock& block : blocks) {
    slots.push_back(block.slot);
    block.is_intact = true;
  }
  const auto transfer = transfer_of(slots);
  transfer->into = into;
  transfer->blocks = blocks;
  transfer->done = [blocks, into, done = std::move(done)](const Status&) {
    for (size_t i = 0; i < blocks.size(); i++) {
      blocks[i].is_intact =
          blocks[i].is_intact && crc64({into + i * page_bytes, page_bytes}) == blocks[i].crc;
    }
    done();
  };
  start_read(transfer, gap_slots_max);
}

void SlotIo::start_read(const std::shared_ptr<Transfer>& transfer, uint32_t gap_slots_max) {
  if (has_bad_sectors_) gap_slots_max = 0;
  for (std::span<const Run> rest = transfer->runs; !rest.empty();) {
    size_t count = 1;
    while (count < rest.size() &&
           rest[count].slot - rest[count - 1].slot - rest[count - 1].count <= gap_slots_max &&
           rest[count].slot + rest[count].count - rest[0].slot <= limits::io_blocks_max)
      count++;
    if (count == 1)
      read_run(transfer, rest[0]);
    else
      read_joined(transfer, rest.first(count));
    rest = rest.subspan(count);
  }
}

void SlotIo::read_run(const std::shared_ptr<Transfer>& transfer, const Run& run) {
  transfer->commands_open++;
  disk_.read(state_.table().slot_offset(run.slot),
             {transfer->into + size_t{run.index} * page_bytes, size_t{run.count} * page_bytes},
             [this, transfer, run](Status status) {
               if (status.ok()) return transfer->end_command();
               has_bad_sectors_ = true;
               transfer->status = std::move(status);
               for (uint32_t i = 0; i < run.count && !transfer->blocks.empty(); i++)
                 transfer->blocks[run.index + i].is_intact = false;
               transfer->end_command();
             });
}

void SlotIo::read_joined(const std::shared_ptr<Transfer>& transfer, std::span<const Run> runs) {
  const size_t slots = runs.back().slot + runs.back().count - runs[0].slot;
  const Buffer joined = Buffer::allocate(slots * page_bytes);
  transfer->commands_open++;
  disk_.read(state_.table().slot_offset(runs[0].slot), joined.mutable_bytes(),
             [this, transfer, runs, joined](const Status& status) {
               has_bad_sectors_ = has_bad_sectors_ || !status.ok();
               for (const Run& run : runs) {
                 if (status.ok())
                   std::memcpy(transfer->into + size_t{run.index} * page_bytes,
                               joined.data() + size_t{run.slot - runs[0].slot} * page_bytes,
                               size_t{run.count} * page_bytes);
                 else
                   read_run(transfer, run);  // the bad sector may lie in a gap
               }
               transfer->end_command();
             });
}

void SlotIo::write(std::span<const uint32_t> slots, const std::byte* from, io::DiskDone done) {
  const auto transfer = transfer_of(slots);
  transfer->done = std::move(done);
  transfer->commands_open = transfer->runs.size();
  const bool is_lax = SP_PLANTED_BUG(store_logs_unflushed_blocks);
  const bool flushes =
      disk_.traits().volatile_cache && transfer->runs.size() > durable_commands_max && !is_lax;
  const auto written = [this, transfer, flushes](Status status) {
    if (!transfer->done) return;
    // At once, because the next flush of a round would not report it again.
    if (!status.ok()) return transfer->done.call_once(std::move(status));
    if (flushes && transfer->commands_open == 1) return disk_.flush(std::move(transfer->done));
    transfer->end_command();
  };
  for (const Run& run : transfer->runs) {
    const Bytes bytes{from + size_t{run.index} * page_bytes, size_t{run.count} * page_bytes};
    disk_.write_gathered(state_.table().slot_offset(run.slot), {&bytes, 1},
                         flushes || is_lax ? io::Durable::no : io::Durable::yes, written);
  }
}

}  // namespace sp::store

// Large writes of StoreImpl beside small ones. A round ends with its slowest command, so the blocks
// of a large write go to the device ahead of its round. Only its record is left for the round.
// Meanwhile later calls of the same set are held, and those of other sets pass.
#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/store_impl.h"

namespace sp::store {

namespace {

// None: it keeps its order with the calls of all sets.
std::optional<SetId> only_set_of(const Operation& operation) {
  switch (operation.kind) {
    case Operation::Kind::prepare: return operation.record.set;
    case Operation::Kind::put_set: return operation.set_record.set;
    case Operation::Kind::drop: return operation.set;
    case Operation::Kind::recover: return operation.source.set;
    default: return std::nullopt;
  }
}

bool must_follow(const Operation& operation, std::span<Operation* const> held) {
  const std::optional<SetId> set = only_set_of(operation);
  return std::ranges::any_of(held, [set](const Operation* earlier) {
    const std::optional<SetId> other = only_set_of(*earlier);
    return !set || !other || (set == other && !SP_PLANTED_BUG(store_passes_large_write));
  });
}

}  // namespace

// It costs the large write one more wait for the drive, which is in vain without small writes.
void StoreImpl::consider_writing_ahead(Operation& write) {
  const size_t blocks = write.crcs.size();
  if (blocks == 0) return;
  if (blocks < options_.ahead_blocks_min) {
    writes_ahead_left_ = writes_ahead_per_small_one;
    return;
  }
  if (writes_ahead_left_ == 0 || write.data_offset % Buffer::alignment != 0 ||
      held_.size() >= held_calls_max)
    return;
  writes_ahead_left_--;
  write.ahead = Operation::Ahead::waiting;
}

void StoreImpl::start_write_ahead(Operation& write) {
  const size_t blocks = write.crcs.size();
  // It must not take the slots that an earlier call needs.
  if (state_.table().free_count() < 4 * blocks_queued_) {
    write.ahead = Operation::Ahead::no;
    return;
  }
  SP_PROBE(store_written_ahead);
  blocks_ahead_ += blocks;
  state_.table().allocate(blocks, write.slots);
  write.ahead = Operation::Ahead::writing;
  device_bytes_written_ += blocks * page_bytes;
  slot_io_.write(write.slots, write.data.data() + write.data_offset, [this, &write](Status status) {
    if (failure_) return;
    if (!status.ok()) return fail(std::move(status).error().with("writing blocks"));
    write.ahead = Operation::Ahead::durable;
    blocks_ahead_ -= write.slots.size();
    for (Operation* const held : std::exchange(held_, {})) enqueue(held);
  });
}

// Its round is durable. An opening verifies the blocks of the last round, also these.
void StoreImpl::end_write_ahead(const Operation& write) {
  for (const uint32_t slot : write.slots) {
    if (write.effective)
      unproven_.push_back({slot, 1});
    else
      state_.table().release(slot);
  }
}

void StoreImpl::enqueue(Operation* operation) {
  using Ahead = Operation::Ahead;
  // Rounds and reads queue behind these blocks in the drive.
  if (operation->ahead == Ahead::waiting && 2 * blocks_ahead_ < options_.round_blocks_max)
    start_write_ahead(*operation);
  if (operation->ahead == Ahead::waiting || operation->ahead == Ahead::writing ||
      must_follow(*operation, held_))
    return held_.push_back(operation);
  queue_.push_back(operation);
  wake();
}

}  // namespace sp::store

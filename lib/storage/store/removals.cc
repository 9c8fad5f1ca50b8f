// Removals of StoreImpl: sets and volumes go in pieces, one with each round, so that neither other
// calls nor memory suffer from a disk that is full of them. Each piece is logged as the removal of
// the whole, which is what a replay makes of it: after a crash all is gone, or nothing. That holds
// as long as the log has the newest of these records, so its tail does not pass it before the end;
// and as long as nothing of what is left is said again behind it, so a round that says something
// again ends with the removal.
#include <algorithm>

#include "storage/store/store_impl.h"

namespace sp::store {

namespace {
bool removes_set(const Operation* operation) {
  return operation->kind == Operation::Kind::remove_set;
}
}  // namespace

// What comes to a set after its removal has to find it gone. Ids of deleted volumes are not used
// again: what still comes to these goes with the rest.
bool StoreImpl::waits_for_removal(const Operation& operation) const {
  if (removals_.empty()) return false;
  SetId set;
  switch (operation.kind) {
    case Operation::Kind::prepare: set = operation.record.set; break;
    case Operation::Kind::put_set: set = operation.set_record.set; break;
    case Operation::Kind::drop:
    case Operation::Kind::split_set:
    case Operation::Kind::remove_set: set = operation.set; break;
    case Operation::Kind::recover: set = operation.source.set; break;
    default: return false;
  }
  for (const Operation* const removal : removals_) {
    if (removes_set(removal) && removal->set == set) return true;
    // Behind the first one sets come before volumes, of which there may be very many.
    if (!removes_set(removal) && removal != removals_.front()) break;
  }
  return false;
}

// Takes a removal out of the front of the queue. A set without objects stays there, and goes at
// once: a copy that is to be made here begins with that. Others go before volumes, for the same
// reason.
bool StoreImpl::begin_removal(Operation& operation) {
  const bool of_set = removes_set(&operation);
  if (!of_set && operation.kind != Operation::Kind::remove_volume) return false;
  if (of_set) {
    const SetState* const state = state_.find_set(operation.set);
    if (state == nullptr || state->objects.empty()) return false;
  }
  operation.lsn = 0;
  const auto waiting = removals_.begin() + (removals_.empty() ? 0 : 1);
  removals_.insert(
      of_set ? std::find_if_not(waiting, removals_.end(), removes_set) : removals_.end(),
      &operation);
  queue_.pop_front();
  front_pins_.clear();
  return true;
}

// The last of a round: what follows has to be compared with the state after it.
void StoreImpl::take_removal(uint32_t pages_limit, bool says_again) {
  if (removals_.empty()) return;
  Operation& removal = *removals_.front();
  const bool at_work = removal.lsn != 0;
  if (take(removal, pages_limit) == Taken::yes) return round_operations_.push_back(&removal);
  SP_ASSERT(!at_work || !says_again);
}

void StoreImpl::apply_removal(const Operation& operation) {
  const uint64_t lsn = operation.lsn, blocks_max = options_.removal_blocks_max;
  const uint64_t blocks_before = state_.blocks_decided();
  const bool all = removes_set(&operation)
                       ? state_.remove_set(operation.set, lsn, blocks_max)
                       : state_.remove_volume(operation.volume, lsn, blocks_max);
  if (!removes_set(&operation) && state_.blocks_decided() < blocks_before) note_removal();
  const bool in_pieces = !removals_.empty() && removals_.front() == &operation;
  SP_ASSERT(all || in_pieces);
  if (all && in_pieces) removals_.pop_front();
}

}  // namespace sp::store

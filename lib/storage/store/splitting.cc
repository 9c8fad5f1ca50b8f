// Splitting a set in a store (base/set_span.h): one log record, and no block moves.
//
// Entries of the slot table keep the set that their object had when they were written. So while a
// disk is opened, an object may stand in a set from before a split. A record that names the object
// brings it up to date. So does the removal of a set, whose record has the span for that purpose.
// After the replay, the set records place all other objects.
//
// An entry may also be ahead of the log: a saved index brings undecided writes back in the set that
// they had when it was saved. So the splits that the log still has are undone when entries load.
#include <algorithm>
#include <bit>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/store_impl.h"

namespace sp::store {

namespace {

SetId half_of(SetId set, SetSpan span) {
  return {set.group, static_cast<uint16_t>(set.index + span.count / 2)};
}

bool may_come_from(SetId later, SetId earlier) {
  return later.group == earlier.group && later.index > earlier.index &&
         later.index < limits::sets_per_group_max &&
         (later.index - earlier.index) % std::bit_ceil(earlier.index + 1U) == 0;
}

// Where an object went when it left the set, up to this span. That set may not have split as far.
SetId next_set_of(SetId set, ObjectId object, SetSpan span) {
  if (SP_PLANTED_BUG(split_replay_runs_ahead)) return set_at_span(set, object.index, span);
  for (uint32_t count = 2U * span.first; count <= span.count; count *= 2) {
    const SetId next = set_at_span(set, object.index, {span.first, static_cast<uint16_t>(count)});
    if (count > set.index && next != set) return next;
  }
  return set;
}

}  // namespace

SetId State::set_of(const Descriptor& entry) const {
  const Object* const owner = find(entry.object_id());
  return owner != nullptr ? owner->set : SetId::from_packed(entry.set);
}

void State::move_object(Object& object, SetId to) {
  touch(object);
  SetState& source = set(object.set);
  SetState& target = set(to);
  source.objects.erase(object.id);
  target.objects.insert(object);
  if (source.tombstones.erase(object.id) != 0) target.tombstones.insert(object.id);
  source.tombstone_bytes -= object.tombstone_bytes();
  target.tombstone_bytes += object.tombstone_bytes();
  object.set = to;
}

void State::move_objects(SetId from, const std::function<SetId(ObjectId)>& set_for) {
  const SetState* const state = find_set(from);
  if (state == nullptr) return;
  std::vector<std::pair<Object*, SetId>> leaving;
  for (Object& object : state->objects)
    if (const SetId to = set_for(object.id); to != from) leaving.emplace_back(&object, to);
  for (const auto& [object, to] : leaving) move_object(*object, to);
}

// A grant covers objects of both halves, and whoever has a later write must have its end
// (serve/grants.h). The end names an object only to name a layer, so any of that half will do.
void State::end_grant_in(SetId half, const Undecided& end, SetSpan span) {
  Undecided twin;
  twin.record = end.record;
  twin.record.set = half;
  twin.record.object.index ^= span.count / 2U;
  twin.lsn = end.lsn;
  if (Object* const known = find(twin.record.object)) follow_split(*known, half);
  twin.owner = &object(twin.record.object, half);
  ++twin.owner->undecided;
  undecided_log_bytes_ += write_record_bytes(0);
  set(half).undecided.push_back(std::move(twin));
}

// The new set has all that the log says of the old one, with the same places in the log. So reclaim
// says it again for both before those places, or the split, leave the log.
void State::split_set(SetId id, SetSpan span) {
  const SetId other = half_of(id, span);
  SetState& kept = set(id);
  SetState& half = set(other);
  if (kept.record) {
    kept.record->span = span;
    kept.record->sealed = !SP_PLANTED_BUG(split_leaves_epoch_open);
    half.record = kept.record;
    half.record->set = other;
  }
  half.record_lsn = kept.record_lsn;
  half.decided = kept.decided;
  half.decided_lsn = kept.decided_lsn;
  half.decide_pending = kept.decide_pending;
  half.forget = kept.forget;
  half.sums = kept.sums;
  kept.operations.keep_newest(operations_kept());
  half.operations = kept.operations;
  move_objects(id, [&](ObjectId object) { return next_set_of(id, object, span); });
  for (Undecided& write : std::exchange(kept.undecided, {})) {
    write.record.set = write.owner->set;
    if (write.record.ended_grant() != 0 && !SP_PLANTED_BUG(split_ends_grant_in_one_half))
      end_grant_in(write.record.set == id ? other : id, write, span);
    if (write.record.set != id) SP_PROBE(store_split_moves_undecided);
    if (write.record.set != id && SP_PLANTED_BUG(split_drops_undecided))
      free_undecided(write, write.lsn);
    else
      set(write.record.set).undecided.push_back(std::move(write));
  }
  for (SayAgain& write : say_again_) {
    if (write.record.set == id) write.record.set = set_at_span(id, write.record.object.index, span);
  }
}

// Afterwards the set has exactly its own objects.
void State::gather_objects(SetId id, SetSpan span) {
  if (span.first == 0 || SP_PLANTED_BUG(split_removal_goes_by_old_set)) return;
  for (uint32_t count = span.first; count <= span.count; count *= 2) {
    const SetId earlier = set_before_split(id, count);
    move_objects(earlier, [&](ObjectId object) {
      if (earlier == id) return next_set_of(id, object, span);
      return set_at_span(earlier, object.index, span) == id ? id : earlier;
    });
  }
}

void State::expect_split(SetId id, SetSpan span) {
  if (!SP_PLANTED_BUG(split_entry_runs_ahead)) split_from_[half_of(id, span)] = id;
}

SetId State::set_at_tail(SetId id) const {
  const auto earlier = split_from_.find(id);
  return earlier == split_from_.end() ? id : set_at_tail(earlier->second);
}

bool State::follow_split(Object& object, SetId named) {
  if (object.set == named) return true;
  const bool is_later = may_come_from(named, object.set);
  if (!is_later && !may_come_from(object.set, named)) return false;
  SP_PROBE(store_entry_of_before_split);
  believed_split_.insert(is_later ? object.set : named);
  if (is_later) move_object(object, named);
  return true;
}

Status State::finish_splits() {
  split_from_.clear();
  std::map<GroupId, uint16_t> first_counts;
  std::vector<SetId> all;
  for (const auto& [id, state] : sets_) {
    if (id.index < limits::sets_per_group_max) all.push_back(id);
    if (state.record && state.record->span.first != 0)
      first_counts[id.group] = state.record->span.first;
  }
  for (const SetId id : all) {
    const auto first = first_counts.find(id.group);
    if (first == first_counts.end() || SP_PLANTED_BUG(split_forgotten_when_opened)) continue;
    move_objects(id, [&](ObjectId object) {
      for (uint32_t count = 2U * first->second; count <= limits::sets_per_group_max; count *= 2) {
        const SetSpan span{first->second, static_cast<uint16_t>(count)};
        const SetId candidate = set_at_span(id, object.index, span);
        const SetState* const state = find_set(candidate);
        if (state != nullptr && state->record && state->record->span == span) return candidate;
      }
      return id;
    });
  }
  for (const SetId id : std::exchange(believed_split_, {})) {
    const SetState* const state = find_set(id);
    if (state != nullptr && state->record && state->record->span.first == 0)
      return Error(Code::damaged, "an object of disk set " + std::to_string(id.group) + "." +
                                      std::to_string(id.index) +
                                      " is in two disk sets: check the disk with sp-disk-check");
  }
  // Sets that only old entries have named.
  for (const SetId id : all) {
    const SetState& state = set(id);
    if (state.record || !state.objects.empty() || !state.decided.is_zero() ||
        !state.operations.all().empty())
      continue;
    sets_by_id_.erase(id);
    sets_.erase(id);
  }
  return {};
}

// A set without a record has no objects. The finest span then keeps a replay from taking those that
// went to other sets for its own.
SetSpan State::span_for_removal(SetId id) const {
  if (const SetState* const state = find_set(id); state != nullptr && state->record)
    return state->record->span;
  if (id.index >= limits::sets_per_group_max) return {};
  for (auto at = sets_.lower_bound({id.group, 0}); at != sets_.end(); ++at) {
    if (at->first.group != id.group) break;
    if (const auto& record = at->second.record; record && record->span.first != 0)
      return {record->span.first, limits::sets_per_group_max};
  }
  return {};
}

void StoreImpl::split_set(SetId set, SetSpan span, Done durable) {
  if (failure_) return refuse(std::move(durable), *failure_);
  if (options_.verify_only)
    return refuse(std::move(durable), Error(Code::refused, "the store is open for reading only"));
  Operation* const operation = new_operation(Operation::Kind::split_set, std::move(durable));
  operation->set = set;
  operation->set_record.span = span;
  enqueue(operation);
}

Status StoreImpl::check_split(SetId set, SetSpan span) const {
  const SetState* const state = state_.find_set(set);
  if (state == nullptr || !state->record || state->drops_queued != 0)
    return Error(Code::invalid, "the set that is to be split is not here, or is being changed");
  const SetSpan before = state->record->span;
  const bool is_next = before.first == 0
                           ? span.count == 2 * span.first
                           : span.first == before.first && span.count == 2 * before.count;
  if (!is_valid_split(set, span) || !is_next || set_record(half_of(set, span)))
    return Error(Code::invalid, "the set cannot be split to this span");
  return {};
}

void StoreImpl::apply_split(const Operation& operation) {
  const SetId other = half_of(operation.set, operation.set_record.span);
  state_.split_set(operation.set, operation.set_record.span);
  decided(other);
  if (!state_.set(operation.set).forget_pending) return;
  state_.set(other).forget_pending = true;
  forgets_pending_.push_back(other);
}

}  // namespace sp::store

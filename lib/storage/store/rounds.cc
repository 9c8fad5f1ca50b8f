// Rounds of StoreImpl: forming them from the queue, and letting them take effect.
#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>

#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/listed.h"
#include "storage/store/record_views.h"
#include "storage/store/store_impl.h"

namespace sp::store {

namespace {
// Of a point that fires a few times only, so that recoveries end.
bool take_one(uint32_t fired, uint8_t& left) {
  if (fired == 0 || left == 0) return false;
  --left;
  return true;
}
}  // namespace

namespace {

// What stands in the slot of a block that came as lost: nothing with the checksum that it should
// have.
Bytes lost_content() {
  struct alignas(Buffer::alignment) Page {
    std::array<std::byte, page_bytes> bytes{};
  };
  static const Page page = [] {
    constexpr std::string_view text = "no copy had the content of this block";
    Page made;
    std::memcpy(made.bytes.data(), text.data(), text.size());
    return made;
  }();
  return page.bytes;
}

// Whether an object belongs to another set, or will when this round is durable. `object`: what is
// known of it, null when it is new.
bool is_of_other_set(const State& state, const Object* object, const std::vector<Operation*>& round,
                     ObjectId id, SetId set) {
  if (object != nullptr) return object->set != set;
  const SetState* const known = state.find_set(set);
  if (known != nullptr && known->record && set_at_span(set, id.index, known->record->span) != set)
    return true;
  return std::any_of(round.begin(), round.end(), [&](const Operation* other) {
    if (!other->effective) return false;
    switch (other->kind) {
      case Operation::Kind::prepare: return other->record.object == id && other->record.set != set;
      case Operation::Kind::recover: return other->source.object == id && other->source.set != set;
      default: return false;
    }
  });
}

}  // namespace

void StoreImpl::wake() {
  if (waking_ || failure_) return;
  waking_ = true;
  host_.reactor.post([this, alive = alive_] {
    if (!*alive) return;
    waking_ = false;
    pump();
  });
}

void StoreImpl::pump() {
  if (round_active_ || failure_ || options_.verify_only || late_timer_.armed()) return;
  if (raises_now()) return;
  if (reclaimer_.begin_if_due()) want_round_ = true;
  if (queue_.empty() && removals_.empty() && !want_round_ && !reclaimer_.is_logging() &&
      !packer_.wants_round())
    return;
  // With `store_round_of_one` a call waits for one delay for each call before it. A long queue
  // would make this a slow disk, which is a fault and not a matter of timing.
  constexpr size_t delayed_calls_max = 32;
  const bool may_be_late = queue_.size() <= delayed_calls_max;
  if (const uint32_t draw = may_be_late ? SP_BUGGIFY(store_round_late, host_) : 0) {
    late_timer_.arm(std::chrono::milliseconds(1 + draw % 30), [this] { pump(); });
    return;
  }
  form_round();
}

uint32_t StoreImpl::pages_for_decides() const {
  constexpr size_t per_page = log_payload_bytes / (sizeof(RecordHeader) + sizeof(SetVersionBody));
  return static_cast<uint32_t>((decides_pending_.size() + forgets_pending_.size() + 8) / per_page +
                               1);
}

void StoreImpl::form_round() {
  builder_.begin(next_lsn_);
  if (SP_PLANTED_BUG(store_reuses_freed_early)) {
    std::swap(round_commits_, state_.commits());
    settle_commits();
  }
  round_blocks_ = 0;
  round_growth_ = 0;
  taken_writes_.clear();
  round_tail_ = reclaimer_.tail();
  const uint64_t free_pages = log_pages_ - log_used();
  const auto limit = static_cast<uint32_t>(std::min<uint64_t>(builder_.pages_max(), free_pages));
  if (limit < 4) {
    fail(Error(
        Code::no_space,
        "the log is full of state that cannot leave it: undecided writes, tombstones, operations"));
    return;
  }
  round_capped_ = plan_cap();
  const uint32_t to_keep = pages_for_decides() + (removals_.empty() ? 0 : 1);
  const uint32_t kept = std::min(limit - 1, to_keep);
  const bool all_said = say_again(limit - kept);
  // It says decisions, too: after what they wait for.
  const bool says_again =
      all_said && reclaimer_.is_logging() && (removals_.empty() || to_keep + 2 <= limit);
  if (says_again) reclaimer_.collect(limit - kept);
  const uint64_t for_calls = free_pages > log_reserve_ ? free_pages - log_reserve_ : 0;
  if (for_calls == 0 && !queue_.empty()) SP_PROBE(store_calls_wait_for_reclaim);
  const bool tight = SP_BUGGIFY(store_log_nearly_full, host_) != 0;
  const auto calls_limit =
      static_cast<uint32_t>(std::min<uint64_t>(limit - kept, tight ? 1 : for_calls));
  if (packer_.wants_round() && all_said && builder_.pages() + pages_for_decides() < calls_limit) {
    log_decides();
    packer_.log_moves(builder_, calls_limit, !removals_.empty());
  }
  while (!queue_.empty() && round_blocks_ < options_.round_blocks_max) {
    if (!is_ready(*queue_.front()) || waits_for_removal(*queue_.front())) break;
    if (begin_removal(*queue_.front())) continue;
    const bool is_alone = queue_.front()->kind == Operation::Kind::remove_set ||  // with no objects
                          queue_.front()->kind == Operation::Kind::split_set;
    if (is_alone && !round_operations_.empty()) break;
    if (take(*queue_.front(), calls_limit) == Taken::wait) break;
    Operation* taken = queue_.front();
    round_operations_.push_back(taken);
    queue_.pop_front();
    front_pins_.clear();
    // What follows a removal or a split has to be compared with the state after it.
    if (is_alone || SP_BUGGIFY(store_round_of_one, host_)) break;
  }
  // It may use the reserve only where it must follow.
  if (says_again || for_calls > 0) take_removal(limit, says_again);
  if (all_said) {
    log_decides();
    log_saved_index();
    std::swap(round_commits_, state_.commits());
  }
  // A checkpoint is of whole pages, so it needs the open one sealed.
  const bool checkpoints =
      builder_.has_open_records() &&
      std::any_of(round_operations_.begin(), round_operations_.end(),
                  [](const Operation* call) { return call->kind == Operation::Kind::checkpoint; });
  if (want_round_ || checkpoints || (!builder_.is_to_be_written() && !round_commits_.empty()))
    builder_.write_anyway();
  want_round_ = !all_said;
  if (!builder_.is_to_be_written()) {
    // Nothing to write: refused or dropped calls only, or all wait for reclaim or for reads.
    if (!round_operations_.empty()) {
      round_active_ = true;
      round_durable();
    } else if (tight) {
      wake();
    }
    return;
  }
  if (has_caps(superblock_) && (builder_.first_lsn() + builder_.pages()) % log_pages_ == 0 &&
      builder_.pages() + 2 <= std::min<uint64_t>(limit, for_calls) &&
      SP_BUGGIFY(store_round_spills, host_))
    builder_.spill();
  submit_round();
}

StoreImpl::Taken StoreImpl::take(Operation& operation, uint32_t pages_limit) {
  switch (operation.kind) {
    case Operation::Kind::prepare: return take_prepare(operation, pages_limit);
    case Operation::Kind::recover: return take_recover(operation, pages_limit);
    case Operation::Kind::repair: return take_repair(operation, pages_limit);
    case Operation::Kind::checkpoint: return Taken::yes;
    case Operation::Kind::split_set:
      operation.outcome = check_split(operation.set, operation.set_record.span);
      if (!operation.outcome.ok()) return Taken::yes;
      break;
    default: break;
  }
  if (builder_.pages_with(1, sizeof(RecordHeader) + sizeof(SetBody)) + pages_for_decides() >
      pages_limit)
    return Taken::wait;
  // A decision that came before a removal must not be replayed after it: the set would be back.
  if (!state_.say_again().empty()) return Taken::wait;
  log_decides();
  operation.effective = true;
  if (operation.kind == Operation::Kind::put_set) {
    const SetBody body = set_body_of(operation.set_record);
    operation.lsn = builder_.append(RecordKind::set, 0, {struct_bytes(body)});
  } else if (operation.kind == Operation::Kind::remove_volume) {
    const VolumeBody body{operation.volume, 0};
    operation.lsn = builder_.append(RecordKind::remove_volume, 0, {struct_bytes(body)});
  } else if (operation.kind == Operation::Kind::remove_set) {
    const SetSpanBody body{0, operation.set.packed(), state_.span_for_removal(operation.set)};
    operation.lsn = builder_.append(RecordKind::remove_set, 0, {struct_bytes(body)});
  } else if (operation.kind == Operation::Kind::split_set) {
    const SetSpanBody body{0, operation.set.packed(), operation.set_record.span};
    operation.lsn = builder_.append(RecordKind::split_set, 0, {struct_bytes(body)});
  } else {
    const SetVersionBody body{decided_to(operation.set).packed(), operation.set.packed(), 0};
    const RecordKind kind =
        SP_PLANTED_BUG(store_drops_in_memory_only) ? RecordKind::decide : RecordKind::drop;
    operation.lsn = builder_.append(kind, 0, {struct_bytes(body)});
  }
  return Taken::yes;
}

StoreImpl::Taken StoreImpl::get_slots(size_t count, std::vector<uint32_t>& slots, Status& outcome) {
  SlotTable& table = state_.table();
  slots.clear();
  if (table.free_count() < count) {
    // What was replaced becomes free when this round's decisions are durable and the readers are
    // gone.
    if (lanes_.slots_held() > 0) want_round_ = true;  // sealing frees the slot of the cap
    if (!state_.commits().empty() || !releasing_.empty() || !removals_.empty() ||
        lanes_.slots_held() > 0 || discarder_.slots_held() > 0 || packer_.slots_held() > 0) {
      SP_PROBE(store_waits_for_freed_slots);
      return Taken::wait;
    }
    SP_PROBE(store_no_free_slot);
    outcome =
        Error(Code::no_space,
              "the disk has no free blocks: delete volumes, or move disk sets to other disks");
    return Taken::yes;
  }
  if (!round_capped_) table.allocate(count, slots);
  while (slots.size() < count) slots.push_back(lanes_.allocate());
  return Taken::yes;
}

// A primary's own record, of holes or a note, keeps what follows it from uncovering old content. A
// later primary decides whatever any copy holds: so nothing passes such a record that was refused.
// Early content counts as newer than all ordered writes, so nothing passes its order either.
StoreImpl::Taken StoreImpl::take_prepare(Operation& operation, uint32_t pages_limit) {
  const WriteRecord& record = operation.record;
  if (is_early(record.version)) return take_write(operation, pages_limit);
  SetState* const set = state_.find_set(record.set);
  if (set != nullptr && !set->refused.empty())
    set->refused.erase(set->refused.begin(), set->refused.upper_bound(set->decided));
  if (set != nullptr && !set->refused.empty() && record.version > *set->refused.begin() &&
      !SP_PLANTED_BUG(store_passes_refused_record)) {
    operation.outcome = Error(Code::no_space, "there was no free space for an earlier write");
    return Taken::yes;
  }
  const bool is_order = !operation.early.is_zero();
  const Taken taken =
      is_order ? take_order(operation, pages_limit) : take_write(operation, pages_limit);
  if (set == nullptr || taken == Taken::wait) return taken;
  if (operation.outcome.ok()) {
    if (!set->refused.empty()) set->refused.erase(record.version);
    return taken;
  }
  const bool must_not_be_passed =
      is_order ? !SP_PLANTED_BUG(order_passes_missing_content)
               : operation.outcome.error().code() == Code::no_space &&
                     (record.operation.client == servers_client || set->has_early());
  if (must_not_be_passed) set->refused.insert(record.version);
  return taken;
}

StoreImpl::Taken StoreImpl::take_write(Operation& operation, uint32_t pages_limit) {
  const WriteRecord& record = operation.record;
  const size_t blocks = record.kind == WriteKind::data ? record.block_count : 0;
  const size_t bytes =
      std::max(write_record_bytes(blocks),
               sizeof(RecordHeader) + sizeof(SetVersionBody) + sizeof(OperationEntry));
  if (builder_.pages_with(1, bytes) > pages_limit) return Taken::wait;
  const Object* object = state_.find(record.object);
  if (is_of_other_set(state_, object, round_operations_, record.object, record.set)) {
    operation.outcome =
        Error(Code::invalid, "the object belongs to another disk set here: remove that set first");
    return Taken::yes;
  }
  if (state_.is_known(record, object)) {
    // Nothing to store, but a retry of the client must still find its operation.
    const SetState* set = state_.find_set(record.set);
    if (record.operation.client == 0 || is_early(record.version) ||
        (set != nullptr && set->operations.find(record.version) != nullptr))
      return Taken::yes;
    const SetVersionBody head{0, record.set.packed(), 1};
    const OperationEntry entry{record.version.packed(), record.operation.number,
                               record.operation.generation, record.operation.client, 0};
    const uint64_t lsn =
        builder_.append(RecordKind::operations, 0, {struct_bytes(head), struct_bytes(entry)});
    state_.add_operation(record.set, record.operation, record.version, lsn);
    return Taken::yes;
  }
  // Sent again behind itself: two records of one version must not stand in the log, which may lose
  // the first of them alone.
  if (taken_writes_.has(record.set, record.version)) return Taken::yes;
  for (size_t i = 0; object != nullptr && object->changed >= record.version && i < blocks; i++) {
    if (State::stored_version(state_, object, record.first_block + static_cast<uint32_t>(i)) <
        record.version)
      continue;
    // No copy is told of a decision before all that is older. The slots of such a part would be
    // free at once, and the log would still tell of them.
    operation.outcome = Error(Code::invalid, "a part of what is written is newer here already");
    return Taken::yes;
  }
  const uint64_t log_bytes = state_.undecided_log_bytes() + bytes;
  if (log_bytes > log_pages_ * page_bytes / (blocks > 0 ? 4 : 2)) {
    SP_PROBE(store_too_much_undecided);
    operation.outcome = Error(Code::no_space, "too many undecided writes for the log of this disk");
    return Taken::yes;
  }
  const bool is_written = operation.ahead == Operation::Ahead::durable;
  if (blocks > 0) {
    const uint32_t growth = State::growth_of(record, object);
    const bool ordered = is_complete_copy(record.set);
    // A refusal restarts the recovery of a copy. Overwrites go on when a disk is full, and they are
    // growth on a copy that lacks their blocks. So they may go as far as the recovery itself.
    const uint32_t percent =
        SP_PLANTED_BUG(store_joiner_refuses_overwrites) ? 95 : share_for_recovery_percent;
    if (!ordered && ((growth > 0 && !has_room(growth, percent)) ||
                     take_one(SP_BUGGIFY(store_seems_full_for_writes, host_), writes_to_refuse_))) {
      SP_PROBE(store_refuses_growth);
      operation.outcome =
          Error(Code::no_space, "the disk is full: delete volumes or snapshots, or add disks");
      return Taken::yes;
    }
    if (!ordered && object == nullptr && state_.objects_filled() >= object_limit()) {
      operation.outcome =
          Error(Code::no_space, "the disk holds as many objects as it can: add disks");
      return Taken::yes;
    }
    if (!is_written && get_slots(blocks, operation.slots, operation.outcome) == Taken::wait)
      return Taken::wait;
    if (!operation.outcome.ok()) return Taken::yes;
    round_growth_ += growth;
  }
  if (object != nullptr && object->undecided > 0)
    state_.overtake(record.set, record.object, record.first_block, record.block_count,
                    record.version);
  for (size_t i = 0; i < blocks; i++) {
    state_.table().claim(
        operation.slots[i],
        make_descriptor(record.object, record.set, record.first_block + static_cast<uint32_t>(i),
                        record.version, operation.crcs[i]));
    if (is_written) continue;
    builder_.add_data(operation.slots[i],
                      operation.data.data() + operation.data_offset + i * page_bytes, i);
  }
  round_blocks_ += static_cast<uint32_t>(blocks);
  taken_writes_.add(operation);
  log_write(record, 0, operation.crcs, operation.slots, operation.lsn);
  operation.effective = true;
  return Taken::yes;
}

void StoreImpl::log_write(const WriteRecord& record, uint8_t flags, std::span<const uint64_t> crcs,
                          std::span<const uint32_t> slots, uint64_t& lsn) {
  const WriteBody body = write_body_of(record);
  lsn = builder_.append(RecordKind::write, flags,
                        {struct_bytes(body), std::as_bytes(crcs), std::as_bytes(slots)});
}

StoreImpl::Taken StoreImpl::take_recover(Operation& operation, uint32_t pages_limit) {
  const ObjectState& source = operation.source;
  constexpr size_t bytes_max =
      sizeof(RecordHeader) + sizeof(ObjectBody) + recovered_per_record * sizeof(RecoveredEntry);
  const auto records_of = [](size_t count) {
    return (count + recovered_per_record - 1) / recovered_per_record;
  };
  const size_t records = records_of(operation.carried.size()) + records_of(operation.lost.size());
  if (builder_.pages_with(records + 1, bytes_max) + pages_for_decides() > pages_limit)
    return Taken::wait;
  const Object* object = state_.find(source.object);
  if (is_of_other_set(state_, object, round_operations_, source.object, source.set)) {
    operation.outcome =
        Error(Code::invalid, "the object belongs to another disk set here: remove that set first");
    return Taken::yes;
  }
  if (!state_.say_again().empty()) return Taken::wait;
  log_decides();  // what was decided before has to be found decided when this is replayed
  operation.entries.clear();
  std::vector<const std::byte*> contents;
  const auto add = [&](uint16_t block, const std::byte* content) {
    const auto at = std::lower_bound(
        source.blocks.begin(), source.blocks.end(), block,
        [](const BlockState& state, uint16_t value) { return state.block < value; });
    if (State::stored_version(state_, object, block) >= at->version &&
        !SP_PLANTED_BUG(store_recovery_overwrites_newer)) {
      SP_PROBE(store_recovery_brings_older);
      return;
    }
    operation.entries.push_back({at->version.packed(), at->crc, no_slot, block, 0});
    contents.push_back(content);
  };
  for (size_t i = 0; i < operation.carried.size(); i++)
    add(operation.carried[i], operation.data.data() + i * page_bytes);
  operation.entries_whole = operation.entries.size();
  for (const uint16_t block : operation.lost) add(block, lost_content().data());
  if (SP_PLANTED_BUG(store_believes_lost_content))
    for (size_t i = operation.entries_whole; i < operation.entries.size(); i++)
      operation.entries[i].crc = crc64(lost_content());
  const auto growth = static_cast<uint32_t>(
      std::count_if(operation.entries.begin(), operation.entries.end(), [&](const auto& entry) {
        return object == nullptr || object->slot(entry.block) == no_slot;
      }));
  if (growth > 0 &&
      (!has_room(growth,
                 SP_PLANTED_BUG(store_recovery_takes_all) ? 100 : share_for_recovery_percent) ||
       take_one(SP_BUGGIFY(store_seems_full_for_recovery, host_), recoveries_to_refuse_))) {
    SP_PROBE(store_refuses_recovery);
    operation.outcome = Error(Code::no_space,
                              "the disk is too full for what it has missed: delete volumes or "
                              "snapshots, or add disks");
    return Taken::yes;
  }
  if (get_slots(operation.entries.size(), operation.slots, operation.outcome) == Taken::wait)
    return Taken::wait;
  if (!operation.outcome.ok()) return Taken::yes;
  round_growth_ += growth;
  for (size_t i = 0; i < operation.entries.size(); i++) {
    RecoveredEntry& entry = operation.entries[i];
    entry.slot = operation.slots[i];
    state_.overtake(source.set, source.object, entry.block, 1, Version::from_packed(entry.version));
    state_.table().claim(entry.slot, make_descriptor(source.object, source.set, entry.block,
                                                     Version::from_packed(entry.version), entry.crc,
                                                     i >= operation.entries_whole));
    builder_.add_data(entry.slot, contents[i], i);
  }
  round_blocks_ += static_cast<uint32_t>(operation.entries.size());
  ObjectBody head{source.changed.packed(), source.set.packed(), source.object.volume,
                  source.object.index, 0};
  bool first = true;
  for (size_t at = 0; at < operation.entries.size(); at += head.count) {
    const bool whole = at < operation.entries_whole;
    const size_t end = whole ? operation.entries_whole : operation.entries.size();
    head.count = static_cast<uint32_t>(std::min(recovered_per_record, end - at));
    const uint64_t lsn = builder_.append(
        RecordKind::recovered, whole ? uint8_t{0} : flag_lost,
        {struct_bytes(head), std::as_bytes(std::span(operation.entries).subspan(at, head.count))});
    if (std::exchange(first, false)) operation.lsn = lsn;
  }
  const Listed listed = listed_of(source);
  head.count = 0;
  const uint64_t lsn = builder_.append(RecordKind::applied, 0,
                                       {struct_bytes(head), std::span<const std::byte>(listed)});
  if (first) operation.lsn = lsn;
  operation.effective = true;
  return Taken::yes;
}

StoreImpl::Taken StoreImpl::take_repair(Operation& operation, uint32_t pages_limit) {
  if (builder_.pages_with(1, sizeof(RecordHeader) + sizeof(ObjectBody) + sizeof(RecoveredEntry)) +
          pages_for_decides() >
      pages_limit)
    return Taken::wait;
  if (!state_.say_again().empty()) return Taken::wait;
  log_decides();  // as for take_recover
  const WriteRecord& record = operation.record;
  const Object* object = state_.find(record.object);
  const uint32_t old = object == nullptr ? no_slot : object->slot(record.first_block);
  if (old == no_slot || state_.table().descriptor(old).version != record.version.packed()) {
    SP_PROBE(store_repair_comes_late);
    return Taken::yes;
  }
  if (get_slots(1, operation.slots, operation.outcome) == Taken::wait) return Taken::wait;
  if (!operation.outcome.ok()) return Taken::yes;
  const uint32_t slot = operation.slots[0];
  state_.overtake(object->set, record.object, record.first_block, 1, record.version);
  state_.table().claim(slot, make_descriptor(record.object, object->set, record.first_block,
                                             record.version, operation.crcs[0]));
  builder_.add_data(slot, operation.data.data(), 0);
  round_blocks_++;
  operation.entries.assign(
      1, {record.version.packed(), operation.crcs[0], slot, record.first_block, 0});
  const ObjectBody head{record.version.packed(), object->set.packed(), record.object.volume,
                        record.object.index, 1};
  operation.lsn = builder_.append(RecordKind::repair, 0,
                                  {struct_bytes(head), struct_bytes(operation.entries[0])});
  operation.effective = true;
  return Taken::yes;
}

bool StoreImpl::log_again(const WriteRecord& record, const SlotList& slots, uint32_t pages_limit,
                          uint64_t& lsn) {
  const auto view = slots.view();
  if (builder_.pages_with(1, write_record_bytes(view.size())) > pages_limit) return false;
  relogged_crcs_.clear();
  for (const uint32_t slot : view) relogged_crcs_.push_back(state_.table().descriptor(slot).crc);
  log_write(record, flag_relogged, relogged_crcs_, view, lsn);
  return true;
}

void StoreImpl::publish_tail() {
  want_round_ = true;
  pump();
}

// Before the decisions are logged. False when not all fitted: then the decisions wait, and nothing
// is freed by them.
bool StoreImpl::say_again(uint32_t pages_limit) {
  auto& writes = state_.say_again();
  for (; !writes.empty(); writes.pop_front()) {
    uint64_t lsn = 0;
    if (!log_again(writes.front().record, writes.front().slots, pages_limit, lsn)) return false;
  }
  return true;
}

void StoreImpl::log_decides() {
  for (const SetId id : decides_pending_) {
    SetState* set = state_.find_set(id);
    if (set == nullptr) continue;
    set->decide_listed = false;
    if (!set->decide_pending) continue;
    const SetVersionBody body{set->decided.packed(), id.packed(), 0};
    set->decided_lsn = builder_.append(RecordKind::decide, 0, {struct_bytes(body)});
    set->decide_pending = false;
  }
  decides_pending_.clear();
  for (const SetId id : forgets_pending_) {
    SetState* set = state_.find_set(id);
    if (set == nullptr || !set->forget_pending) continue;
    const SetVersionBody body{set->forget.packed(), id.packed(), 0};
    builder_.append(RecordKind::forget, 0, {struct_bytes(body)});
    set->forget_pending = false;
  }
  forgets_pending_.clear();
}

bool StoreImpl::is_proven(uint32_t slot) const {
  return std::none_of(unproven_.begin(), unproven_.end(), [slot](const DataPiece& piece) {
    return slot >= piece.slot && slot - piece.slot < piece.count;
  });
}

void StoreImpl::settle_commits() {
  for (const Commit& commit : round_commits_) {
    const uint32_t freed = state_.settle(commit);
    if (freed != no_slot && !SP_PLANTED_BUG(store_leaks_freed_slots))
      releasing_.push_back({reads_.newest(), freed});
  }
  round_commits_.clear();
  release_slots();
}

void StoreImpl::release_slots() {
  if (!releasing_.empty() && reads_.any_up_to(releasing_.front().read_number))
    SP_PROBE(store_freed_slot_is_being_read);
  while (!releasing_.empty() && (!reads_.any_up_to(releasing_.front().read_number) ||
                                 SP_PLANTED_BUG(store_reuses_slots_being_read))) {
    state_.table().release(releasing_.front().slot);
    discarder_.freed(releasing_.front().slot);
    packer_.note_freed(releasing_.front().slot);
    releasing_.pop_front();
  }
}

void StoreImpl::apply(Operation& operation) {
  if (operation.kind == Operation::Kind::checkpoint) {
    reclaimer_.add_checkpoint(std::move(operation.done));
    return;
  }
  if (operation.ahead == Operation::Ahead::durable) end_write_ahead(operation);
  if (!operation.effective) return;
  const uint64_t lsn = operation.lsn;
  switch (operation.kind) {
    case Operation::Kind::prepare:
      state_.add_write(operation.record, operation.slots, lsn);
      decided(operation.record.set);
      break;
    case Operation::Kind::put_set: state_.put_set(operation.set_record, lsn); break;
    case Operation::Kind::drop:
      state_.finish_drop(operation.set, lsn);
      decided(operation.set);
      break;
    case Operation::Kind::remove_set:
    case Operation::Kind::remove_volume: apply_removal(operation); break;
    case Operation::Kind::split_set: apply_split(operation); break;
    case Operation::Kind::recover: {
      const ObjectState& source = operation.source;
      ObjectBody head{source.changed.packed(), source.set.packed(), source.object.volume,
                      source.object.index, 0};
      for (const RecoveredEntry& entry : operation.entries) state_.add_recovered(head, entry, lsn);
      state_.finish_recovered(head, listed_of(source), lsn);
      break;
    }
    case Operation::Kind::repair: {
      const WriteRecord& record = operation.record;
      state_.add_repair({record.version.packed(), 0, record.object.volume, record.object.index, 1},
                        operation.entries[0], false, lsn);
      break;
    }
    case Operation::Kind::checkpoint: break;
  }
}

void StoreImpl::advance_log() {
  builder_.swap_pieces(unproven_);
  lanes_.round_durable();
  reclaimer_.note_blocks_written(round_blocks_);
  if (round_capped_) return builder_.keep_open();
  stable_tail_ = round_tail_;
  previous_session_ = session_;
  next_lsn_ += builder_.pages();
  builder_.close();
  // All that the timer was armed for is done; what this round owes is counted from here.
  if (has_caps(superblock_)) lazy_timer_.cancel();
}

void StoreImpl::round_durable() {
  const bool written = builder_.is_to_be_written();  // else its calls change nothing
  const bool sealed = written && !round_capped_;
  // An open page has to be sealed, and one that held promises needs its proof then.
  bool owes_round = written && (round_capped_ || builder_.has_open_records());
  if (sealed && lanes_.has_new_lane()) owes_round = true;
  if (written) {
    advance_log();
    marks_.durable_to = builder_.position(next_lsn_);
    marks_.rounds++;
    marks_.round_ns += static_cast<uint64_t>((host_.clock.now() - round_submitted_).count());
    marks_.round_bytes += round_bytes_;
  }
  settle_commits();
  packer_.round_durable();
  for (Operation* operation : round_operations_) {
    owes_round |= operation->effective;
    apply(*operation);
  }
  round_pins_.clear();
  state_.table().pages().trim();
  staging_.clear();
  round_active_ = false;
  // A round that promised something is followed by another one, which proves that it was whole.
  if (owes_round || !state_.commits().empty() || !decides_pending_.empty() ||
      !forgets_pending_.empty())
    arm_lazy();
  if (sealed) save_index_after_round();
  if (sealed) {
    for (Done& done : reclaimer_.round_durable(round_tail_))  // they complete with this round
      round_operations_.push_back(new_operation(Operation::Kind::checkpoint, std::move(done)));
  }
  const auto alive = alive_;
  std::vector<Operation*> finished = std::move(round_operations_);
  round_operations_.clear();
  complete(finished);
  if (!*alive) return;
  round_operations_.swap(finished);
  round_operations_.clear();
  if (started_) {
    keeper_.reset();
    discarder_.start(*disk_);
    started_.call_once(Status{});
    if (!*alive) return;
  }
  pump();
}

void StoreImpl::complete(std::vector<Operation*>& operations) {
  const auto alive = alive_;
  for (Operation* operation : operations) {
    if (!removals_.empty() && operation == removals_.front()) continue;
    Status outcome = std::move(operation->outcome);
    operation->outcome = Status{};
    if (operation->kind == Operation::Kind::prepare) blocks_queued_ -= operation->crcs.size();
    if (operation->kind == Operation::Kind::recover) blocks_queued_ -= operation->carried.size();
    Done done = std::move(operation->done);
    operation->data = Buffer{};
    operation->effective = false;
    operation->slots.clear();
    operation->entries.clear();
    // Its lists cover a whole object, and in time each record of the pool would keep such lists.
    if (operation->kind == Operation::Kind::recover) *operation = Operation{};
    operations_free_.push_back(operation);
    if (done) done.call_once(std::move(outcome));
    if (!*alive) return;
  }
}

void StoreImpl::arm_lazy() {
  if (lazy_timer_.armed() || failure_) return;
  lazy_since_ = host_.clock.now();
  lazy_timer_.arm(options_.lazy_delay, [this] {
    want_round_ = true;
    pump();
  });
}

void StoreImpl::decided(SetId id) {
  SetState* set = state_.find_set(id);
  if (set == nullptr || !set->decide_pending || std::exchange(set->decide_listed, true)) return;
  decides_pending_.push_back(id);
  arm_lazy();
}

void StoreImpl::fail(Error error) {
  if (failure_) return;
  has_failed_by_damage_ = error.code() == Code::damaged;
  // What a disk has lost of itself says nothing of blocks, which other copies have.
  failure_ = error.code() == Code::damaged ? Error(Code::io, error.message()) : std::move(error);
  lazy_timer_.cancel();
  discarder_.stop();
  packer_.stop();
  host_.log.error("store failed: the disk has to be retired",
                  {{"disk", superblock_.disk}, {"error", failure_->message()}});
  // Memory of writes still on their way stays until the store is destroyed: operations are not
  // given back for reuse.
  std::vector<Done> calls;
  for (Operation* operation : round_operations_) calls.push_back(std::move(operation->done));
  for (auto* waiting : {&queue_, &removals_}) {
    for (Operation* operation : *waiting) calls.push_back(std::move(operation->done));
    waiting->clear();
  }
  for (Operation* operation : std::exchange(held_, {})) calls.push_back(std::move(operation->done));
  reclaimer_.give_up_checkpoints(calls);
  for (auto* list : {&saved_.waiting, &saved_.active}) {
    for (Done& done : *list) calls.push_back(std::move(done));
    list->clear();
  }
  if (started_) calls.push_back(std::move(started_));
  const auto alive = alive_;
  const Error told = *failure_;
  for (Done& done : calls) {
    if (done) done.call_once(told);
    if (!*alive) return;
  }
}

}  // namespace sp::store

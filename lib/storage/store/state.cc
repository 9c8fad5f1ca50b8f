#include "storage/store/state.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/bounds.h"
#include "storage/store/listed.h"

namespace sp::store {

SlotList::SlotList(std::span<const uint32_t> slots) : count_(static_cast<uint32_t>(slots.size())) {
  uint32_t* to = few_;
  if (count_ > std::size(few_)) {
    many_ = std::make_unique_for_overwrite<uint32_t[]>(count_);
    to = many_.get();
  }
  std::copy(slots.begin(), slots.end(), to);
}

Descriptor make_descriptor(ObjectId object, SetId set, uint32_t block, Version version,
                           uint64_t crc, bool lost) {
  Descriptor descriptor;
  descriptor.crc = crc;
  descriptor.version = version.packed();
  descriptor.volume = object.volume;
  descriptor.object = object.index;
  descriptor.set = set.packed();
  descriptor.block_and_flags = static_cast<uint16_t>(block | Descriptor::flag_used);
  if (lost) descriptor.block_and_flags |= Descriptor::flag_lost;
  return descriptor;
}

namespace {

bool touches(const WriteRecord& record, ObjectId object, uint32_t first, uint32_t count) {
  return record.object == object && record.first_block < first + count &&
         first < uint32_t{record.first_block} + record.block_count;
}

bool is_superseded(const Undecided& write, uint32_t block) {
  return !SP_PLANTED_BUG(store_decides_over_newer) &&
         std::find(write.superseded.begin(), write.superseded.end(), block) !=
             write.superseded.end();
}

uint64_t sums_bytes_of(const disk::Layout& layout, const Options& options) {
  constexpr uint64_t of_all_blocks = uint64_t{16} << 30;  // and more: the product must not overflow
  return (layout.device_bytes >> 20) * std::min(options.sums_bytes_per_tib, of_all_blocks) >> 20;
}

}  // namespace

State::State(const disk::Superblock& superblock, const Options& options)
    : superblock_(superblock),
      operations_kept_max_(options.operations_kept_max),
      table_(superblock, options.table_bytes_max),
      sums_(sums_bytes_of(superblock.layout, options)) {}

SetState& State::set(SetId id) {
  if (SetState* const known = sets_by_id_.find(id)) return *known;
  SetState& made = sets_[id];
  sets_by_id_.put(id, &made);
  return made;
}

Object& State::object(ObjectId id, SetId set) {
  if (Object* const known = find(id)) {
    SP_ASSERT(known->set == set);
    return *known;
  }
  Object& made = objects_.add(std::make_unique<Object>(id, set, chunks_));
  this->set(set).objects.insert(made);
  volumes_[id.volume]++;
  if (watch_ != nullptr) watch_->made(made);
  return made;
}

void State::erase_if_empty(Object& object) {
  if (!object.is_empty()) return;
  touch(object);
  set_tombstone_lsn(object, 0);
  sums_.erase(object);
  const ObjectId id = object.id;
  set(object.set).objects.erase(id);
  if (--volumes_[id.volume] == 0) volumes_.erase(id.volume);
  objects_.erase(id);
}

size_t State::tombstone_bytes_of(const Object& object, uint64_t lsn) {
  if (lsn == 0) return 0;
  const size_t ranges = object.ranges().size(), records = ranges / ranges_per_record + 1;
  return records * (sizeof(RecordHeader) + sizeof(ObjectBody)) + ranges * sizeof(RangeEntry);
}

void State::set_tombstone_lsn(Object& object, uint64_t lsn) {
  touch(object);
  if (object.tombstone_lsn() != 0) tombstones_.erase({object.tombstone_lsn(), object.id});
  if (lsn != 0) tombstones_.insert({lsn, object.id});
  SetState& state = set(object.set);
  if (lsn != 0)
    state.tombstones.insert(object.id);
  else
    state.tombstones.erase(object.id);
  const size_t bytes = tombstone_bytes_of(object, lsn);
  state.tombstone_bytes += bytes - object.tombstone_bytes();
  tombstone_bytes_ += bytes - object.tombstone_bytes();
  object.set_tombstone_in_log(lsn, static_cast<uint32_t>(bytes));
}

Version State::stored_version(const State& state, const Object* object, uint32_t block) {
  if (object == nullptr) return {};
  Version version = object->discarded(block);
  if (const uint32_t slot = object->slot(block); slot != no_slot)
    version = std::max(version, Version::from_packed(state.table_.descriptor(slot).version));
  return version;
}

const Undecided* State::find_undecided(SetId id, Version version) const {
  SetState* const state = sets_by_id_.find(id);
  if (state == nullptr) return nullptr;
  const auto it = state->first_from(version);
  return it != state->undecided.end() && it->record.version == version ? &*it : nullptr;
}

bool State::is_known(const WriteRecord& record, const Object* object) const {
  if (find_undecided(record.set, record.version) != nullptr) return true;
  if (object == nullptr || object->changed < record.version) return false;
  for (uint32_t i = 0; i < record.block_count; i++)
    if (stored_version(*this, object, record.first_block + i) < record.version) return false;
  return true;
}

uint32_t State::growth_of(const WriteRecord& record, const Object* object) {
  if (record.kind != WriteKind::data) return 0;
  uint32_t growth = 0;
  for (uint32_t i = 0; i < record.block_count; i++)
    if (object == nullptr || object->slot(record.first_block + i) == no_slot) growth++;
  return growth;
}

bool State::has_undecided(ObjectId id, uint32_t first, uint32_t count) const {
  const Object* object = find(id);
  if (object == nullptr) return false;
  if (first < limits::blocks_per_object) object->prefetch_slot(first);  // a read follows
  if (object->undecided == 0) return false;
  const SetState* state = find_set(object->set);
  return std::any_of(state->undecided.begin(), state->undecided.end(), [&](const Undecided& write) {
    return touches(write.record, id, first, count);
  });
}

uint64_t State::memory_bytes() const {
  uint64_t bytes = table_.memory_bytes() + chunks_.memory_bytes() + sums_.memory_bytes() +
                   objects_.memory_bytes() + objects_.size() * ObjectList::bytes_per_object +
                   commits_.capacity() * sizeof(Commit) + tombstones_.size() * 128;
  for (const auto& [id, set] : sets_) {
    bytes += sizeof(SetState) + (set.undecided.size() + set.dropping.size()) * sizeof(Undecided) +
             set.operations.memory_bytes();
  }
  return bytes;
}

// writes

size_t State::operations_kept() const {
  const uint64_t fit = superblock_.layout.log_bytes / operations_share_of_log /
                       sizeof(OperationEntry) / std::max<size_t>(sets_.size(), 1);
  return static_cast<size_t>(std::min<uint64_t>(fit, operations_kept_max_));
}

void State::add_operation(SetId id, const OperationId& operation, Version version, uint64_t lsn) {
  if (operation.client == 0 || is_early(version)) return;
  set(id).operations.add(operation, version, lsn, operations_kept());
}

void State::add_write(const WriteRecord& record, std::span<const uint32_t> slots, uint64_t lsn) {
  SetState& state = set(record.set);
  const auto vacant = state.has_early() && !is_early(record.version)
                          ? replace_early(state, record, slots, lsn)
                          : state.undecided.end();
  const auto place = state.first_from(record.version);
  const auto end = state.undecided.end();
  if (place != end && place->record.version == record.version) {
    if (vacant != end) state.undecided.erase(vacant);
    // Given twice before the first was durable: the first one stays.
    for (const uint32_t slot : slots) commits_.push_back({no_slot, slot, lsn});
    return;
  }
  Undecided write;
  write.record = record;
  write.slots = SlotList(slots);
  write.lsn = lsn;
  Object& owner = object(record.object, record.set);
  write.owner = &owner;
  write.growth = growth_of(record, &owner);
  // What is decided, and waits to be said again, will stand behind this.
  write.overtaken = std::any_of(say_again_.begin(), say_again_.end(), [&](const SayAgain& item) {
    return touches(item.record, record.object, record.first_block, record.block_count) &&
           item.record.version < record.version && !SP_PLANTED_BUG(store_replays_older_last);
  });
  owner.undecided++;
  for (uint32_t i = 0; owner.changed >= record.version && i < record.block_count; i++)
    if (const uint32_t slot = owner.slot(record.first_block + i);
        slot != no_slot && table_.descriptor(slot).version >= record.version.packed())
      write.superseded.push_back(static_cast<uint16_t>(record.first_block + i));
  blocks_undecided_ += slots.size();
  undecided_growth_ += write.growth;
  undecided_log_bytes_ += write_record_bytes(slots.size());
  const bool has_newer = place != end && !is_early(place->record.version);
  if (vacant != end) {
    std::move_backward(place, vacant, std::next(vacant));  // usually nothing lies between them
    *place = std::move(write);
  } else if (place == end) {
    state.undecided.push_back(std::move(write));  // insert() would grow an empty deque at its front
  } else {
    state.undecided.insert(place, std::move(write));
  }
  if (has_newer)
    overtake(record.set, record.object, record.first_block, record.block_count, record.version);
  add_operation(record.set, record.operation, record.version, lsn);
  if (record.version <= state.decided) show_up_to(state, state.decided);
}

void State::show_up_to(SetState& state, Version up_to) {
  while (!state.undecided.empty() && state.undecided.front().record.version <= up_to) {
    Undecided write = std::move(state.undecided.front());
    state.undecided.pop_front();
    make_visible(write);
    state.decide_pending = true;
  }
}

void State::forget_undecided(Undecided& write) {
  blocks_undecided_ -= write.slots.view().size();
  undecided_growth_ -= write.growth;
  undecided_log_bytes_ -= write_record_bytes(write.slots.view().size());
  SP_ASSERT_OP(write.owner->undecided, >, 0u);
  write.owner->undecided--;
}

void State::free_undecided(Undecided& write, uint64_t lsn) {
  for (const uint32_t slot : write.slots.view()) commits_.push_back({no_slot, slot, lsn});
  forget_undecided(write);
  erase_if_empty(*write.owner);
}

void State::place(Object& owner, uint32_t block, uint32_t slot) {
  owner.set_slot(block, slot);
  if (slot == no_slot) return sums_.erase(owner, block);
  const KeepSums kind = set(owner.set).sums;
  if (kind == KeepSums::where_read && owner.sums == 0) return;
  if (kind != KeepSums::no && !SP_PLANTED_BUG(store_keeps_sum_of_replaced_block))
    sums_.put(owner, table_.descriptor(slot), kind);
}

// `superseded`: the block that is here is as new.
void State::store_block(Object& owner, uint32_t block, uint32_t slot, Version version,
                        bool superseded, uint64_t lsn) {
  if (superseded || (owner.changed >= version && owner.discarded(block) >= version)) {
    if (superseded) SP_PROBE(store_write_superseded);
    commits_.push_back({no_slot, slot, lsn});
    return;
  }
  touch(owner);
  const uint32_t old = owner.slot(block);
  if (old == no_slot) blocks_decided_++;
  place(owner, block, slot);
  owner.changed = std::max(owner.changed, version);
  commits_.push_back({slot, old, lsn});
  supersede(owner, block, version);
}

void State::supersede(const Object& owner, uint32_t block, Version version) {
  if (owner.undecided == 0) return;
  for (Undecided& write : set(owner.set).undecided) {
    if (write.record.version > version) break;
    if (touches(write.record, owner.id, block, 1) && !is_superseded(write, block))
      write.superseded.push_back(static_cast<uint16_t>(block));
  }
}

void State::remove_block(Object& owner, uint32_t block, uint64_t lsn) {
  const uint32_t old = owner.slot(block);
  if (old == no_slot) return;
  touch(owner);
  blocks_decided_--;
  place(owner, block, no_slot);
  commits_.push_back({no_slot, old, lsn});
}

void State::overtake(SetId id, ObjectId object, uint32_t first, uint32_t count, Version than) {
  SetState* state = find_set(id);
  const Object* owner = find(object);
  if (state == nullptr || owner == nullptr || owner->undecided == 0) return;
  if (SP_PLANTED_BUG(store_replays_older_last)) return;
  for (auto write = state->first_from(than); write != state->undecided.end(); ++write) {
    if (is_early(write->record.version)) break;  // its order says it again in any case
    if (write->record.version > than && touches(write->record, object, first, count))
      write->overtaken = true;
  }
}

void State::drop_said_again(const std::function<bool(const WriteRecord&)>& gone) {
  std::erase_if(say_again_, [&](const SayAgain& item) { return gone(item.record); });
}

void State::make_visible(Undecided& write) {
  const WriteRecord& record = write.record;
  if (record.ended_grant() != 0) return free_undecided(write, write.lsn);
  if (write.overtaken) {
    SP_PROBE(store_overtaken_write_said_again);
    say_again_.push_back({record, SlotList(write.slots.view()), write.lsn});
    overtake(record.set, record.object, record.first_block, record.block_count, record.version);
  }
  Object& owner = *write.owner;
  owner.note_written(record.first_block, record.block_count);
  if (record.kind == WriteKind::data) {
    for (uint32_t i = 0; i < record.block_count; i++)
      store_block(owner, record.first_block + i, write.slots.view()[i], record.version,
                  is_superseded(write, record.first_block + i), write.lsn);
  } else {
    for (uint32_t block = owner.next_used(record.first_block);
         block < uint32_t{record.first_block} + record.block_count;
         block = owner.next_used(block + 1))
      if (!is_superseded(write, block)) remove_block(owner, block, write.lsn);
    touch(owner);
    owner.add_range(record.first_block, record.block_count, record.version);
    owner.changed = std::max(owner.changed, record.version);
    set_tombstone_lsn(
        owner, owner.tombstone_lsn() == 0 ? write.lsn : std::min(owner.tombstone_lsn(), write.lsn));
  }
  forget_undecided(write);
}

void State::decide(SetId id, Version up_to) {
  SetState& state = set(id);
  if (state.drops_queued > 0) {
    state.deferred_decide = std::max(state.deferred_decide, up_to);
    return;
  }
  if (SP_PLANTED_BUG(early_below_next_epoch) && up_to.epoch() > state.decided.epoch() &&
      state.has_early())
    show_up_to(state, state.undecided.back().record.version);
  if (up_to > state.decided) {
    state.decided = up_to;
    state.decide_pending = true;
  }
  show_up_to(state, up_to);
}

void State::begin_drop(SetId id) {
  SetState& state = set(id);
  state.drops_queued++;
  state.refused = {};
  for (Undecided& write : state.undecided) state.dropping.push_back(std::move(write));
  state.undecided.clear();
}

void State::finish_drop(SetId id, uint64_t lsn) {
  SetState& state = set(id);
  // What became durable between the call and now was given before the call, so it goes too.
  for (Undecided& write : state.undecided) state.dropping.push_back(std::move(write));
  state.undecided.clear();
  std::deque<Undecided> dropping = std::move(state.dropping);
  state.dropping.clear();
  for (Undecided& write : dropping) free_undecided(write, lsn);
  // Also when this is replayed, and the record of a write has left the log before its operation's.
  state.operations.forget_after(state.decided);
  if (state.drops_queued > 0 && --state.drops_queued == 0 && !state.deferred_decide.is_zero())
    decide(id, std::exchange(state.deferred_decide, Version{}));
}

// sets and recovery

void State::put_set(const SetRecord& record, uint64_t lsn) {
  SetState& state = set(record.set);
  if (!state.record || state.record->epoch != record.epoch) state.refused = {};
  state.record = record;
  state.record_lsn = lsn;
}

void State::erase_object(Object& owner, uint64_t lsn) {
  for (uint32_t block = owner.next_used(0); block < limits::blocks_per_object;
       block = owner.next_used(block + 1))
    remove_block(owner, block, lsn);
  touch(owner);
  owner.forget_ranges(Version::from_packed(~uint64_t{0}));
  erase_if_empty(owner);
}

// Of volumes first to last, as long as there is something of `blocks_left`; false: some are left.
bool State::erase_objects(const SetState& set, VolumeId first, VolumeId last, uint64_t lsn,
                          uint64_t& blocks_left) {
  constexpr uint64_t cost = 64;  // of an object, in blocks
  for (auto at = set.objects.first_from({first, 0});
       at != set.objects.end() && at->id.volume <= last;) {
    if (blocks_left == 0) return false;
    const ObjectId id = at->id;
    blocks_left -= std::min(blocks_left, at->blocks_used() + cost);
    erase_object(*at, lsn);
    at = set.objects.first_after(id);
  }
  return true;
}

bool State::remove_set(SetId id, uint64_t lsn, uint64_t blocks_max) {
  drop_said_again([id](const WriteRecord& record) { return record.set == id; });
  SetState* state = find_set(id);
  if (state == nullptr) return true;
  for (auto* writes : {&state->undecided, &state->dropping}) {
    std::deque<Undecided> gone = std::move(*writes);
    writes->clear();
    for (Undecided& write : gone) free_undecided(write, lsn);
  }
  if (!erase_objects(*state, 0, ~VolumeId{0}, lsn, blocks_max)) return false;
  if (state->drops_queued > 0) {  // the drop still has to find its set
    state->record.reset();
    state->operations.clear();
    state->decided = Version{};
    state->decide_pending = state->forget_pending = false;
    return true;
  }
  sets_by_id_.erase(id);
  sets_.erase(id);
  return true;
}

bool State::remove_volume(VolumeId volume, uint64_t lsn, uint64_t blocks_max) {
  bool all = true;
  drop_said_again([volume](const WriteRecord& record) { return record.object.volume == volume; });
  for (auto& [id, state] : sets_) {
    for (auto* writes : {&state.undecided, &state.dropping}) {
      for (Undecided& write : *writes)
        if (write.record.object.volume == volume) free_undecided(write, lsn);
      std::erase_if(*writes, [volume](const Undecided& write) {
        return write.record.object.volume == volume;
      });
    }
    all = erase_objects(state, volume, volume, lsn, blocks_max) && all;
  }
  return all;
}

void State::forget(SetId id, Version passed) {
  SetState* state = find_set(id);
  if (state == nullptr) return;
  state->forget = std::max(state->forget, passed);
  for (auto it = state->tombstones.begin(); it != state->tombstones.end();) {
    Object& owner = *find(*it);
    ++it;
    touch(owner);
    owner.forget_ranges(passed);
    set_tombstone_lsn(owner, owner.has_tombstone() ? owner.tombstone_lsn() : 0);
    erase_if_empty(owner);
  }
}

void State::add_tombstone(const ObjectBody& head, std::span<const RangeEntry> ranges,
                          uint64_t lsn) {
  Object& owner = object({head.volume, head.object}, SetId::from_packed(head.set));
  touch(owner);
  owner.set_floor(std::max(owner.floor(), Version::from_packed(head.version)));
  owner.changed = std::max(owner.changed, owner.floor());
  for (const RangeEntry& range : ranges) {
    // An older write may have been said again behind the discard's own record, and be shown by now.
    for (uint32_t block = owner.next_used(range.first_block);
         block < uint32_t{range.first_block} + range.block_count;
         block = owner.next_used(block + 1))
      if (owner.changed < Version::from_packed(range.version) ||
          stored_version(*this, &owner, block) < Version::from_packed(range.version))
        remove_block(owner, block, lsn);
    owner.add_range(range.first_block, range.block_count, Version::from_packed(range.version));
    owner.changed = std::max(owner.changed, Version::from_packed(range.version));
  }
  set_tombstone_lsn(owner, owner.tombstone_lsn() == 0 ? lsn : std::min(owner.tombstone_lsn(), lsn));
  erase_if_empty(owner);
}

void State::add_recovered(const ObjectBody& head, const RecoveredEntry& entry, uint64_t lsn) {
  const Version version = Version::from_packed(entry.version);
  Object& owner = object({head.volume, head.object}, SetId::from_packed(head.set));
  overtake(owner.set, owner.id, entry.block, 1, version);
  store_block(owner, entry.block, entry.slot, version,
              stored_version(*this, &owner, entry.block) >= version &&
                  !SP_PLANTED_BUG(store_recovery_overwrites_newer),
              lsn);
  erase_if_empty(owner);
}

void State::finish_recovered(const ObjectBody& head,
                             std::span<const std::byte, listed_bytes> listed, uint64_t lsn) {
  Object& owner = object({head.volume, head.object}, SetId::from_packed(head.set));
  const Version changed = Version::from_packed(head.version);
  touch(owner);
  // Undecided writes that the source had passed must not show a block that it does not list; else
  // only what was here needs remembering.
  const bool remember_all = owner.undecided > 0;
  for (uint32_t block = 0; block < limits::blocks_per_object; block++) {
    if (!remember_all) block = owner.next_used(block);
    if (block == limits::blocks_per_object) break;
    if (is_listed(listed, block)) continue;
    if (owner.changed > changed && stored_version(*this, &owner, block) > changed &&
        !SP_PLANTED_BUG(store_recovery_removes_newer))
      continue;
    remove_block(owner, block, lsn);
    owner.add_range(block, 1, changed);
  }
  if (changed > owner.changed) {
    owner.set_floor(changed);
    owner.changed = changed;
  }
  if (owner.has_tombstone())
    set_tombstone_lsn(owner,
                      owner.tombstone_lsn() == 0 ? lsn : std::min(owner.tombstone_lsn(), lsn));
  erase_if_empty(owner);
}

void State::add_repair(const ObjectBody& head, const RecoveredEntry& entry, bool replaying,
                       uint64_t lsn) {
  const ObjectId id{head.volume, head.object};
  Object* owner = find(id);
  const uint32_t old = owner == nullptr ? no_slot : owner->slot(entry.block);
  if (owner != nullptr)
    overtake(owner->set, id, entry.block, 1, Version::from_packed(entry.version));
  if (replaying && (old == no_slot || table_.descriptor(old).version < entry.version)) {
    // The table page may be of the time after the move, with the damaged slot's entry gone. An
    // older write that the log still has may then have taken its place.
    store_block(object(id, SetId::from_packed(head.set)), entry.block, entry.slot,
                Version::from_packed(entry.version), false, lsn);
    return;
  }
  if (old == no_slot || table_.descriptor(old).version != entry.version) {
    commits_.push_back({no_slot, entry.slot, lsn});
    return;
  }
  touch(*owner);
  place(*owner, entry.block, entry.slot);
  commits_.push_back({entry.slot, old, lsn});
}

uint32_t State::settle(const Commit& commit) {
  if (commit.commit_slot != no_slot) table_.commit(commit.commit_slot, commit.lsn);
  if (commit.free_slot != no_slot) table_.clear(commit.free_slot, commit.lsn);
  return commit.free_slot;
}

}  // namespace sp::store

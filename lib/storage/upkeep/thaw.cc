#include "storage/upkeep/thaw.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::upkeep {

namespace {
constexpr size_t objects_wanted_max = 64;
constexpr size_t objects_with_lost_max = 1024;
constexpr uint32_t blocks_thawed_max = 128;  // at a time
}  // namespace

bool Thaw::want(ObjectId object, const BlockSet& blocks) {
  if (wanted_.size() >= objects_wanted_max && !wanted_.contains(object)) return false;
  wanted_[object] |= blocks;
  return true;
}

bool Thaw::wants_more() const { return wanted_.size() <= objects_wanted_max / 2; }

void Thaw::ordered(const wire::CopyRecord& record) {
  const auto found = with_lost_.find(record.object);
  if (found == with_lost_.end() || is_neutral(record)) return;
  const stripe::Note* const note = set_.notes().shown(record.object);
  const BlockSet blocks =
      run_of(record.first_block, record.block_count) & ~set_.content().plain(record.object);
  found->second |= note == nullptr || (note->blocks() & blocks).any();
}

// The stripe goes, and the finding with it, when no lost block of it counts any more.
void Thaw::want_rewritten() {
  for (auto next = with_lost_.begin(); next != with_lost_.end();) {
    const auto [object, is_rewritten] = *next++;
    if (set_.context().map().is_deleted(object.volume)) {
      with_lost_.erase(object);
    } else if (is_rewritten && !set_.is_open(object) && !set_.taken.contains(object) &&
               want(object)) {
      set_.unstick(object);
      with_lost_.erase(object);
    }
  }
}

void Thaw::tick() {
  want_rewritten();
  // They take three times the room that they had: not for speed alone, where that is scarce.
  const store::Space space = set_.disk().store->space();
  for (const auto& [object, blocks] : set_.content().take_wanted_plain()) {
    if (space.blocks_used * 5 >= space.blocks_total * 4) break;
    SP_PROBE(upkeep_computed_blocks_thawed);
    want(object, blocks);
  }
  if (set_.coding() == nullptr) wanted_.clear();
  if (set_.ending() == 0) lacks_room_ = false;
  if (at_ || begin()) progress();
}

void Thaw::progress() {
  while (at_ && step(*at_) == Next::over) {
    end();
    begin();
  }
}

bool Thaw::begin() {
  CodingPace& pace = set_.pace();
  while (!wanted_.empty() && set_.is_sure() && pace.may_move(set_.id().group) &&
         pace.thawing < set_.context().tuning.stripes_at_a_time) {
    const auto next = wanted_.extract(wanted_.begin());
    if (set_.is_stuck(next.key()) || !set_.taken.insert(next.key()).second) continue;
    ++pace.thawing;
    at_ = Work{.object = next.key(), .left = next.mapped()};
    return true;
  }
  return false;
}

BlockSet Thaw::only_coded(ObjectId object) const {
  const BlockSet coded = set_.notes().ordered(object)->blocks();
  return SP_PLANTED_BUG(coder_thaws_covered) ? coded : coded & ~set_.content().plain(object);
}

Thaw::Next Thaw::step(Work& work) {
  if (!set_.is_sure() || set_.context().map().is_deleted(work.object.volume)) return Next::over;
  if (work.reading || set_.decided_to() < work.ordered_to) return Next::wait;
  if (!set_.notes().ready(work.object)) return Next::wait;
  if (set_.notes().shown(work.object) == nullptr) return Next::over;
  if (set_.is_held(work.object.volume)) return Next::wait;
  if (work.read.any()) return write(work);
  work.left &= only_coded(work.object);
  if (work.left.none()) return clear(work);
  const uint32_t most = std::min(4 * set_.context().tuning.stripe_rows, blocks_thawed_max);
  read(work, first_of(work.left, work.one_by_one ? 1 : most));
  return Next::wait;
}

void Thaw::read(Work& work, const BlockSet& blocks) {
  work.reading = true;
  set_.pace().moved(set_.id().group, blocks.count());
  set_.content().gather(work.object, blocks,
                        [this, weak = set_.weak(), round = round_, blocks](
                            Result<std::vector<uint64_t>> crcs, Buffer data) {
                          const auto alive = weak.lock();
                          if (!alive || round != round_) return;
                          at_->reading = false;
                          if (crcs.ok()) {
                            at_->read = blocks, at_->crcs = std::move(*crcs);
                            at_->data = std::move(data);
                          } else if (crcs.error().code() != Code::damaged) {
                            at_->left.reset();
                          } else if (std::exchange(at_->one_by_one, true)) {
                            at_->left &= ~blocks;
                            set_.stick(at_->object);
                            if (with_lost_.size() < objects_with_lost_max)
                              with_lost_.emplace(at_->object, false);
                          }
                          progress();
                        });
}

// A block that is named still, and under nothing, has not changed since it was read: only a seal
// could have named it anew, and nothing is lent meanwhile.
Thaw::Next Thaw::write(Work& work) {
  // Copies take more room than stripes, so this stops before clients have to.
  const Space::Answer room = set_.room_for(static_cast<uint32_t>(work.read.count()));
  if (room != Space::Answer::unknown) lacks_room_ = room == Space::Answer::full;
  if (room == Space::Answer::full) return clear(work);
  if (room == Space::Answer::unknown || set_.room() == 0) return Next::wait;
  const BlockSet read = std::exchange(work.read, {});
  each_run(read & only_coded(work.object), [&](uint16_t first, uint16_t count) {
    if (set_.room() == 0) return false;
    if (set_.is_open(work.object, first, count))
      return true;  // looked at again when that is decided
    const size_t nth = (read & run_of(0, first)).count();
    const auto crcs = std::span(work.crcs).subspan(nth, count);
    SP_PROBE(upkeep_blocks_thawed);
    set_.keep_plain(work.object, first, {crcs.begin(), crcs.end()},
                    Buffer::copy_of(work.data.bytes().subspan(
                        nth * limits::block_bytes, size_t{count} * limits::block_bytes)));
    work.left &= ~run_of(first, count);
    return true;
  });
  work.data = {};
  work.ordered_to = set_.ordered_to();
  return Next::wait;
}

// Plain content stays until a discard takes it, which takes the block out of the note as well.
Thaw::Next Thaw::clear(Work& work) {
  stripe::Note note = *set_.notes().ordered(work.object);
  const BlockSet covered = note.blocks() & set_.content().plain(work.object);
  if (covered.none()) return Next::over;
  note.remove(covered);
  const Space::Answer room = set_.room_for_note();
  if (room == Space::Answer::unknown) return Next::wait;
  if (room == Space::Answer::enough || note.parts.empty()) set_.keep_note(work.object, note);
  return Next::over;
}

void Thaw::end() {
  set_.taken.erase(at_->object);
  --set_.pace().thawing;
  at_.reset();
  ++round_;
}

void Thaw::stop() {
  wanted_.clear();
  if (at_) end();
}

}  // namespace sp::upkeep

#include "storage/upkeep/sweeper.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::upkeep {

namespace {
constexpr uint32_t tries_max = 50;    // of one object, one each tick
constexpr size_t hurried_max = 4096;  // further writes are left to the next pass

// All sets of a large disk at once would look at hundreds of thousands of objects in one turn.
io::Duration turn_of(SetId set) {
  constexpr uint64_t turns = 64;
  return limits::sweep_interval * static_cast<int64_t>(mix64(set.packed()) % turns) /
         static_cast<int64_t>(turns);
}
}  // namespace

void Sweeper::tick() {
  MapFacts& facts = primary_.context().facts;
  const map::Map& map = primary_.context().map();
  const io::Instant now = primary_.context().now();
  const uint64_t ghosts = facts.ghosts_hash(map);
  if (std::exchange(ghosts_, ghosts) != ghosts) {
    // A pass goes on, or with one change after the other none would end; then comes another one.
    swept_to_ = {};
    again_ = running_;
    // Further changes do not put it off.
    if (!running_ && !std::exchange(due_, true)) next_ = now + turn_of(primary_.set());
  }
  if (ghosts == 0 || primary_.decided_to() < ordered_to_) return;
  ordered_.clear();
  if (!running_) {
    if (now < next_ || primary_.decided_to() == swept_to_) return;
    running_ = true;
    due_ = left_out_ = false;
    cursor_ = {};
    sweeping_to_ = primary_.decided_to();
  }
  const auto objects =
      orders_.content().changed_objects(swept_to_, cursor_, limits::sweep_objects_max);
  for (const ObjectId object : objects) {
    if (orders_.room() == 0) return;
    if (!step(object)) {  // with the next tick
      // Holes that no copy can give keep nothing else from being given back.
      if (++tries_ < tries_max || orders_.room() == 0) return;
      left_out_ = true;
    }
    tries_ = 0;
    cursor_ = object;
  }
  if (objects.size() == limits::sweep_objects_max) return;
  running_ = false;
  if (std::exchange(again_, false)) return;
  if (!left_out_) swept_to_ = sweeping_to_;
  next_ = now + limits::sweep_interval;
}

std::optional<bool> Sweeper::frees_as_much(ObjectId top, const BlockSet& blocks) const {
  const map::Map& map = primary_.context().map();
  BlockSet left = blocks & ~orders_.content().plain(top);
  for (ObjectId object = top; left.any();) {
    const VolumeId ghost = map::parent_of(map, object.volume);
    if (ghost == 0 || !map::is_ghost(map, ghost)) return false;
    const auto covered = primary_.is_sure() ? primary_.layers().covered(object) : std::nullopt;
    if (!covered) return std::nullopt;
    if ((*covered & left).any()) return false;  // by a hole, or by a stripe
    const auto gone = hidden(ghost, object, left);
    if (!gone) return std::nullopt;
    if (*gone != left) return false;
    object.volume = ghost;
    left &= ~orders_.content().plain(object);
  }
  return true;
}

void Sweeper::hurry(const wire::CopyRecord& write) {
  if (hurried_.size() < hurried_max) hurried_.emplace_back(write.version, write.object);
}

// An object of which not all is known just now is left to the next pass.
void Sweeper::sweep_hurried() {
  if (!primary_.is_sure()) return;
  if (!busy()) ordered_.clear();
  while (!hurried_.empty() && hurried_.front().first <= primary_.decided_to()) {
    if (!step(hurried_.front().second) && orders_.room() == 0) return;
    hurried_.pop_front();
  }
}

// What an object that has changed hides of the ghosts below it. False: not all is known yet.
bool Sweeper::step(ObjectId object) {
  const map::Map& map = primary_.context().map();
  object.volume = map::layer_of_holes(object.volume);
  std::optional<BlockSet> above;
  while (true) {
    const VolumeId parent = map::parent_of(map, object.volume);
    if (parent == 0 || !map::is_ghost(map, parent)) return true;
    if (!above) above = primary_.layers().covered(object);
    if (!above) return false;
    const auto gone = hidden(parent, object, *above);
    if (!gone) return false;
    const ObjectId ghost{parent, object.index};
    if (!orders_.content().ready(ghost)) return false;
    const BlockSet present = orders_.content().present(ghost);
    // Another child of it may have come before, in this tick.
    if (!discard(ghost, present & *gone & ~ordered_[ghost])) return false;
    auto own = primary_.layers().covered(ghost);
    if (!own) return false;
    object = ghost;
    above = *own | *gone;
  }
}

// What none of the ghost's children shows. Of one of them it is known what it covers.
std::optional<BlockSet> Sweeper::hidden(VolumeId ghost, ObjectId known,
                                        const BlockSet& by_known) const {
  if (!orders_.may_free(ghost)) return std::nullopt;
  const map::Map& map = primary_.context().map();
  BlockSet blocks = by_known;
  for (const VolumeId child : primary_.context().facts.above(ghost).children) {
    if (child == known.volume || SP_PLANTED_BUG(serve_sweeps_shared_blocks)) continue;
    if (blocks.none()) break;
    const ObjectId object{child, known.index};
    auto by_child = primary_.layers().covered(object);
    if (!by_child) return std::nullopt;
    if (map::is_ghost(map, child)) {
      const auto below = unseen(child, known.index);
      if (!below) return std::nullopt;
      *by_child |= *below;
    }
    blocks &= *by_child;
  }
  return blocks;
}

std::optional<BlockSet> Sweeper::unseen(VolumeId ghost, uint32_t index) const {
  BlockSet all;
  all.set();
  return hidden(ghost, {0, index}, all);
}

// False: not all of them could be ordered.
bool Sweeper::discard(ObjectId object, const BlockSet& blocks) {
  if (blocks.none()) return true;
  const Version before = orders_.ordered_to();
  if (orders_.uncode(object, blocks) != Space::Answer::enough) return false;
  if (orders_.ordered_to() != before) ordered_to_ = orders_.ordered_to();
  return each_run(blocks, [&](uint16_t first, uint16_t count) {
    if (orders_.room() == 0 && !SP_PLANTED_BUG(serve_sweeps_without_bound)) return false;
    SP_PROBE(serve_ghost_swept);
    OrderedWrite& write = primary_.new_write(true, object, first, count);
    ordered_to_ = write.prepare.record.version;
    ordered_[object] |= run_of(first, count);
    primary_.send_upkeep(write);
    return true;
  });
}

}  // namespace sp::upkeep

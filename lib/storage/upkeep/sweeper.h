// Sweeper: gives back what a deleted snapshot holds and nobody can see any more, for the primary of
// one set. A layer that only has children (a ghost, map/lineage.h) loses the blocks that each of
// them has written over or discarded, by ordinary discards, so that all copies lose them.
//
// It goes through the objects that have changed since it last did, a few with each tick; through
// all of them when there are other ghosts, or their children are others, and in a new epoch. On a
// full disk an overwrite borrows its space, so its object is swept as soon as the write is decided.
#pragma once
#include <deque>
#include <map>

#include "storage/serve/layers.h"
#include "storage/upkeep/orders.h"

namespace sp::upkeep {

class Sweeper {
 public:
  explicit Sweeper(Leadership primary) : primary_(primary), orders_(primary) {}

  void tick();                                                       // while the primary may decide
  bool busy() const { return primary_.decided_to() < ordered_to_; }  // not all of it is decided
  // The blocks of this object that none of the ghost's children shows. Nothing: not all is known
  // yet.
  std::optional<BlockSet> unseen(VolumeId ghost, uint32_t index) const;
  // As SetUpkeep::frees_as_much and sweep_behind.
  std::optional<bool> frees_as_much(ObjectId top, const BlockSet& blocks) const;
  void hurry(const wire::CopyRecord& write);
  bool is_hurried() const { return !hurried_.empty(); }
  void sweep_hurried();

 private:
  bool step(ObjectId object);
  std::optional<BlockSet> hidden(VolumeId ghost, ObjectId known, const BlockSet& by_known) const;
  bool discard(ObjectId object, const BlockSet& blocks);

  Leadership primary_;
  Orders orders_;
  bool running_ = false, again_ = false;  // at once after this pass, as ghosts have changed
  bool due_ = false;                      // the next pass has its time, for the same reason
  uint64_t ghosts_ = 0;                   // MapFacts::ghosts_hash
  Version swept_to_, sweeping_to_;
  ObjectId cursor_;
  uint32_t tries_ = 0;                    // of what comes after cursor_
  bool left_out_ = false;                 // an object, of which not all can be known just now
  Version ordered_to_;                    // nothing more before that is decided
  std::map<ObjectId, BlockSet> ordered_;  // discards of their blocks, since then
  io::Instant next_;
  std::deque<std::pair<Version, ObjectId>> hurried_;  // writes, ascending
};

}  // namespace sp::upkeep

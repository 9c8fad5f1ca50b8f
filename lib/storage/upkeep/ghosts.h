// Ghosts: what deleted snapshots have left at one set, for its primary: what nobody sees is given
// back (upkeep/sweeper.h), and rows of ghosts become one (upkeep/merger.h). In turns: each looks
// only when all that the other has ordered is decided, as both go by what covers what. Beside them
// goes what lies behind the end of volumes that have become smaller (upkeep/trimmer.h).
#pragma once
#include "storage/upkeep/merger.h"
#include "storage/upkeep/sweeper.h"
#include "storage/upkeep/trimmer.h"

namespace sp::upkeep {

class Ghosts {
 public:
  explicit Ghosts(Leadership primary)
      : sweeper_(primary), merger_(primary, sweeper_), trimmer_(primary, merger_) {}

  // While the primary may decide, and everything of earlier epochs is decided.
  void tick() {
    trimmer_.tick();
    progress();
    if (sweeper_.busy()) return;
    mergers_turn_ = merger_.busy() || !mergers_turn_;
    if (!mergers_turn_ || !merger_.tick()) sweeper_.tick();
  }
  void interrupt() { merger_.interrupt(); }  // when it may not
  void progress() {                          // something may have been decided
    if (sweeper_.is_hurried() && !merger_.busy()) sweeper_.sweep_hurried();
  }
  Sweeper& sweeper() { return sweeper_; }
  // Of map::merges_of, or the id of a trim.
  bool is_empty(VolumeId id) const { return merger_.is_empty(id) || trimmer_.is_over(id); }

 private:
  Sweeper sweeper_;
  Merger merger_;
  Trimmer trimmer_;
  bool mergers_turn_ = false;
};

}  // namespace sp::upkeep

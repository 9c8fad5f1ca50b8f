// Rebuild: from what is left of a cluster to the state with which it goes on, on one node that
// votes alone; the others join again by themselves. Pure, but for the numbers drawn by the caller.
//
// Which state: the newest by incarnation, era and index. A source whose past is another one is
// refused by name: its numbers of volumes, sets and epochs mean something else. The tail of an
// agreement log is no past: what was never agreed may be there.
//
// An earlier rebuild may have missed the newest state. If none of the disks has served since, that
// rebuild is undone: their own state counts. Otherwise they are taken in
// (rescue/rebuild/left_out.h).
//
// What becomes new in it, and why:
//  - The incarnation: a beacon that still has a log of the old life hears of the higher one and
//    stops (beacon/peers.h).
//  - An era, which begins at the index of the state that was found. Disks that have served later
//    than that are told by their mark (map/era.h). The index itself goes on far above any that a
//    service may know: to those that run on, the map just changes.
//  - Ids of volumes, groups and attachments go on above any that a disk may know. What was made in
//    the last moment is unknown to the state; its ids are not given out again.
//  - Nobody is up. Each set waits for its complete copies (rescue/rebuild/complete.h) as after a
//  loss of
//    power, in an epoch far above any that a disk may have promised, not activated. So the
//    activation finds what the copies hold, and writes of the old life are refused everywhere.
//  - Bands are where the disks say (rescue/rebuild/bands.h), under new revisions.
// All else stays, attachments too: what waits on a client goes on. A device that was moved by force
// in the last moment may be back where it was; writes of the newer attachment are then refused.
// If a disk has writes that the state does not lead to, all writers are fenced instead.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/rebuilds.h"
#include "rescue/rebuild/evidence.h"

namespace sp::rescue {

constexpr uint32_t epochs_skipped = map::changes_lost_max;
constexpr uint64_t indexes_skipped = 1u << 20;
constexpr VolumeId volumes_skipped = 4096;

struct Remark {  // for people
  std::string subject;
  std::string text;
};

struct Rebuilding {
  NodeId voter = 0;     // 0: the node of the only log, or the first one whose disks are here
  uint64_t era_id = 0;  // drawn at random
  int64_t now_ms = 0;
};

struct Rebuilt {
  StateFile plan;
  std::vector<Remark> remarks;
  // Why volumes may lack acknowledged writes under this plan; empty: nothing points to that.
  std::string outdated;
};

// Code::not_found: no source has a state; Code::refused: sources contradict each other,
// or have coded data that the state cannot be made to know; Code::invalid: there is no such node.
Result<Rebuilt> rebuild(Evidence evidence, const Rebuilding& how);

}  // namespace sp::rescue

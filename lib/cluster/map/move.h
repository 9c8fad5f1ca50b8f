// Moves: volumes that are on their way to the disks of another template, or away from the snapshots
// that they stand on, while they are in use. A row type like those in map/map.h, from feature level
// 6 on.
//
// A move has a *copy*: a volume of its own, made as the moved one is to be. The mover
// (mgmt/moves) copies pass after pass. A pass begins with a snapshot of the volume, and
// copies what differs between that and the one of the pass before; so after it the copy is that
// snapshot. When little is left, the volume is held from the snapshot to the end of the pass, and
// then takes over what the copy is made of: its layer, its disk sets.
//
//   copying --> settling --> copying --(pass over)--> copying
//                    `-----> held -----(pass over)--> switched --> (over)
//
// settling: the snapshot is being taken, as every other one. held: writes of the volume wait. When
// that takes too long the leading beacon lets them go on, and the pass is one like those before.
// switched: the new disk sets have the volume, and hold its reads and writes until no server can
// answer for the old ones any more (beacon/leader_cuts.cc); nothing but that is waited for, so
// nobody has to live for a move to end.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>

#include "cluster/map/template.h"
#include "platform/base/ids.h"

namespace sp::map {

struct Map;

constexpr uint32_t level_of_moves = 6;

enum class MovePhase : uint8_t { copying = 1, settling = 2, held = 3, switched = 4 };

struct Move {
  VolumeId volume = 0;
  VolumeId copy = 0;
  VolumeId parent = 0;  // the snapshot that the copy stands on, or 0
  MovePhase phase = MovePhase::copying;
  VolumeId cut = 0;  // that holds the volume; 0 while it is being copied
  // The copy was this at the end of the last pass. 0: empty; the parent at first.
  VolumeId snapshot = 0;
  VolumeId next = 0;      // taken for the pass that runs; 0: none runs
  uint64_t position = 0;  // up to here that pass is done, in bytes
  bool last = false;      // the volume is to be held until that pass is over
  Limits pace;            // of copying, while nothing is held
  int64_t started_ms = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Move>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("copy", row.copy);
  v("parent", row.parent);
  v("phase", row.phase);
  v("cut", row.cut);
  v("snapshot", row.snapshot);
  v("next", row.next);
  v("position", row.position);
  v("last", row.last);
  plain_fields(v, row.pace);
  v("started_ms", row.started_ms);
}

// The move that this volume or snapshot is needed for, as its copy or one of the snapshots that
// were taken for it; null: none.
const Move* move_that_needs(const Map& map, VolumeId volume);
// Whether the volume is at its new disk sets, which do not serve it yet.
bool is_switched(const Map& map, VolumeId volume);

// Commands

// The copy is of this template; `parent`, a snapshot that the volume has an origin in common with:
// of that, and of its template. `pace`: limits of copying.
struct MoveVolume {
  VolumeId volume = 0;
  std::string template_name;
  VolumeId parent = 0;
  Limits pace;
  int64_t started_ms = 0;
};
// By the mover, when no pass runs. `last`: the volume is held until that pass is over. Transient:
// a snapshot is being taken just now, or a disk set that has to do with it has too few copies; or,
// of the last one, several clients may write to the volume.
struct BeginPass {
  VolumeId volume = 0;
  VolumeId copy = 0;
  bool last = false;
  int64_t begun_ms = 0;
};
// By the mover: how far the pass of this snapshot is, or that the copy has all of it. Stale when
// that is not the pass that runs.
struct NotePass {
  VolumeId volume = 0;
  VolumeId copy = 0;
  VolumeId snapshot = 0;
  uint64_t position = 0;
  bool done = false;
};
// The volume stays where it is. Refused once it has switched.
struct CancelMove {
  VolumeId volume = 0;
};

}  // namespace sp::map

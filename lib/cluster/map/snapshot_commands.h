// Commands about snapshots and what is made of them, from feature level 3 on; as those in
// map/command.h. What layers and cuts are: map/lineage.h.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/map/premise.h"
#include "cluster/map/template.h"
#include "platform/base/ids.h"

namespace sp::map {

// Opens a cut through these volumes, whose snapshots are there at once and can be
// used when it was closed.
struct OpenCut {
  struct Item {
    VolumeId volume = 0;
    std::string name;  // of the snapshot
    std::map<std::string, std::string> tags;
    int64_t delete_at_s = 0;
  };
  std::vector<Item> items;
  int64_t created_ms = 0;
};
// By the leading beacon. `taken`: no server has ordered a write of the volumes since that is not
// decided, and all hold newer ones; else the snapshots go again. Whichever is applied first counts.
struct CloseCut {
  VolumeId cut = 0;
  bool taken = false;
};
struct CloneVolume {
  VolumeId snapshot = 0;
  std::string name;
  uint64_t size_bytes = 0;  // 0: as the snapshot; never smaller
  Limits limits;
  std::map<std::string, std::string> tags;
  int64_t created_ms = 0;
  std::string tenant{};        // empty: that of the snapshot
  bool has_no_tenant = false;  // with an empty `tenant`: not that of the snapshot either
  bool passes_quota = false;   // it may bring its tenant above the quota
};
// The content becomes that of the snapshot, which is one of the same root. Refused while attached.
struct RevertVolume {
  VolumeId volume = 0;
  VolumeId snapshot = 0;
};
// The same with any snapshot, from feature level 8 on. The volume is on the disk sets of the
// snapshot then, and begins to move (map/move.h) to the template that it had or was moving to.
struct RevertAcross {
  VolumeId volume = 0;
  VolumeId snapshot = 0;
  int64_t started_ms = 0;
};
struct UpdateSnapshot {
  VolumeId snapshot = 0;
  int64_t delete_at_s = 0;
};  // 0: not by itself
// The same by a program, from feature level 8 on: stale when the snapshot is not as it was seen.
struct RedateSnapshot {
  Seen seen;
  int64_t delete_at_s = 0;
};
// Makes a volume that nobody has attached a snapshot, with its name and id, from feature level 5
// on: a cut through it alone (Cut::volumes and Cut::snapshots both name it), so that nothing of it
// is undecided when that is closed as taken. Else it is a volume again.
struct FreezeVolume {
  VolumeId volume = 0;
  int64_t delete_at_s = 0;
  int64_t opened_ms = 0;
};
// By the leading beacon, from feature level 4 on: no set holds anything in these layers any more,
// and none will (map/merges.h). What stands on them stands on what is below them then. Stale when
// none of them is to be merged. From level 6 on trims, too, which are over then (map/trim.h).
struct SpliceLayers {
  std::vector<VolumeId> layers;
};

}  // namespace sp::map

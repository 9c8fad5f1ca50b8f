// Data that an administrator has given up, so that the rest serves again. A row type like those in
// map/map.h, from feature level 8 on.
//
// Every disk that held all of a set is gone for good. The set begins anew, empty: what other copies
// have of it is perhaps old, and old content is never served as if it were the newest. So they drop
// it, unless an administrator has asked to keep that of one of them.
//
// What nobody has reads as errors, never as zeros, until it is written again: as if the lowest
// layer of each volume that there was then stood on another one, which holds every block of the
// set, damaged. That layer has the number layer_of_lost.
#pragma once
#include <concepts>
#include <cstdint>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

struct Map;

constexpr uint32_t level_of_losses = 8;
constexpr VolumeId layer_of_lost = 0x7fff'ffff;  // never the id of a volume or a layer

struct Loss {
  SetId set;
  VolumeId last = 0;  // the newest layer of that time: later ones have lost nothing
  DiskId disk = 0;    // that was given up; if `last` is 0, see map/kept_copies.h
  int64_t accepted_ms = 0;
  uint32_t epoch = 0;  // that began with it: of earlier ones copies keep nothing,
  DiskId kept = 0;     // but for this one
  // Volumes that became larger since, by their lowest layer, and how many objects they had before:
  // behind those nothing was.
  std::vector<VolumeId> grown;
  std::vector<uint32_t> objects_before;
  // As `last`, for a loss of coded data in the band of this set. Such blocks fail by themselves,
  // so it does not change what is read.
  VolumeId last_coded = 0;
  // From AcceptOutdated until the set is activated: `kept` takes the newest version of each block
  // from these disks. It is one of them.
  std::vector<DiskId> sources{};
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Loss>
void fields(V& v, R& row) {
  v("allocation_group", row.set.group);
  v("set_index", row.set.index);
  v("last_layer", row.last);
  v("disk", row.disk);
  v("accepted_ms", row.accepted_ms);
  v("epoch", row.epoch);
  v("kept", row.kept);
  v("grown", row.grown);
  v("objects_before", row.objects_before);
  v.since(9, "last_coded_layer", row.last_coded);
  v.since(11, "sources", row.sources);
}

// The disk, which is down, is waited for no more: each set that it alone was complete of goes on
// with the copies that there are. `group`: only sets of this one; 0: all. `keep`: a disk whose old
// copies are to be served; sets that it has none of begin empty.
struct AcceptLoss {
  DiskId disk = 0;
  GroupId group = 0;
  int64_t accepted_ms = 0;
  DiskId keep = 0;
};

// By the server of a disk with damaged metadata, which is down: some of its data has no better copy
// in service (map/outdated_disks.h).
struct NoteOutdated {
  DiskId disk = 0;
  uint64_t start_id = 0;
};
// By an administrator: the sets that wait only for such disks go on with what these have.
struct AcceptOutdated {
  int64_t accepted_ms = 0;
};

// Of volumes and snapshots whose lowest layer is `origin`: objects of the set with a lower index
// than this have lost what no layer has. 0: nothing is lost.
uint32_t lost_objects(const Map& map, SetId set, VolumeId origin);
// Whether that is so of any set of the group.
bool has_losses(const Map& map, GroupId group, VolumeId origin);
// What the layer stands on: its parent, the parent of that, and so on; at the end layer_of_lost, if
// something of them may be lost.
std::vector<VolumeId> below_with_lost(const Map& map, GroupId group, VolumeId layer);

}  // namespace sp::map

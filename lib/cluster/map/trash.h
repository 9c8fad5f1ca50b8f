// Volumes and snapshots that were deleted, and can be had back for a while. A row type like those
// in map/map.h, from feature level 8 on.
//
// What is in the trash keeps its row, its id and its content, but no name. Nobody attaches,
// changes, or lists it. It goes when its time is over, when the disks fill, or with its template.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>

#include "cluster/map/premise.h"
#include "platform/base/ids.h"

namespace sp::map {

struct Map;

constexpr uint32_t level_of_trash = 8;

struct Trashed {
  VolumeId volume = 0;  // or snapshot
  std::string name;     // that it had; perhaps none
  int64_t deleted_ms = 0;
  int64_t due_ms = 0;  // then it goes
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Trashed>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("name", row.name);
  v("deleted_ms", row.deleted_ms);
  v("due_ms", row.due_ms);
}

bool is_in_trash(const Map& map, VolumeId volume);

// Commands. DeleteVolume deletes for good, also out of the trash.

struct TrashVolume {  // or snapshot; refused where DeleteVolume is
  VolumeId volume = 0;
  int64_t deleted_ms = 0;
  int64_t due_ms = 0;
};
struct RestoreVolume {
  VolumeId volume = 0;
  std::string name;  // empty: the one that it had
};
// The deletion that nobody has asked for just now: of what has lain in the trash long enough, of
// snapshots whose date has come, of recovery points, of leftovers. All volumes of the premise go,
// or none. Stale when the premise does not hold (map/premise.h); else refused where DeleteVolume
// is, or TrashVolume.
struct PurgeVolumes {
  Premise premise;
  bool for_good = true;  // else into the trash, with these times
  int64_t deleted_ms = 0;
  int64_t due_ms = 0;
};

}  // namespace sp::map

// Global ids, by which clients of the control API know clusters, volumes and snapshots:
// "location.b.serial". The location is the cluster's id and the serial the volume's, both in base
// 32 (digits, then a to v, without leading zeros). Both are those of its birth: a volume that moves
// to another member of the system gets a new serial there, and keeps its global id. Pure.
#pragma once
#include <cstdint>
#include <string>

#include "platform/base/ids.h"

namespace sp::map {

struct Map;

struct GlobalId {
  ClusterId cluster = 0;
  VolumeId serial = 0;
  auto operator<=>(const GlobalId&) const = default;
};

// The global id of the row with this serial, or of the export with this key
// (map/remote_export.h). A row that does not exist counts as born here.
GlobalId born_of(const Map& map, VolumeId volume);

inline constexpr char digits32[] = "0123456789abcdefghijklmnopqrstuv";

inline std::string base32(uint64_t value) {
  std::string out;
  do out.insert(out.begin(), digits32[value & 31]);
  while ((value >>= 5) != 0);
  return out;
}

inline std::string location_text(ClusterId cluster) { return base32(cluster) + ".b"; }
// Without the '~' that stands in front of it where a name could stand.
inline std::string global_id_text(ClusterId cluster, VolumeId volume) {
  return location_text(cluster) + "." + base32(volume);
}
std::string global_id_text(const Map& map, VolumeId volume);

}  // namespace sp::map

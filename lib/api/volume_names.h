// VolumeNames: finds volumes and snapshots by their names, without looking through all of them each
// time. What it remembers is only where to look first: an answer is always that of the map which is
// given. Thread rule: one thread.
#pragma once
#include <string>
#include <string_view>
#include <unordered_map>

#include "cluster/map/map.h"

namespace sp::api {

class VolumeNames {
 public:
  const map::Volume* find(const map::Map& map, std::string_view name);  // null: there is none

 private:
  const map::Volume* look(const map::Map& map, const std::string& name) const;

  std::unordered_map<std::string, VolumeId> known_;
  VolumeId seen_to_ = 0;  // ids grow: those above are new
};

}  // namespace sp::api

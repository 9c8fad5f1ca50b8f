// VolumeNames: finds volumes and snapshots by their names, without looking through all of them each
// time. What it remembers is only where to look first: an answer is always that of the map which is
// given. Only a name that is not there takes a search through all rows, unless follow() is used.
// Thread rule: one thread.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "cluster/map/map.h"

namespace sp::api {

class VolumeNames {
 public:
  const map::Volume* find(const map::Map& map, std::string_view name);  // null: there is none
  // A row that has moved between members, by its global id.
  const map::Volume* find(const map::Map& map, const map::GlobalId& id);
  // Whoever calls it once has to call it after each change of the map. No changes: it came whole.
  void follow(const map::Map& map, const std::vector<map::Change>& changes);

 private:
  bool has_many_old(const map::Map& map) const;  // names that are gone
  void learn_all(const map::Map& map);
  void learn_id(const map::Map& map, const map::Volume& row);
  const map::Volume* look(const map::Map& map, const std::string& name) const;

  std::unordered_map<std::string, VolumeId> known_;
  std::multimap<map::GlobalId, VolumeId> moved_;  // only with follow()
  VolumeId seen_to_ = 0;                          // ids grow: those above are new
  bool is_followed_ = false;                      // then known_ has every name of the map
};

}  // namespace sp::api

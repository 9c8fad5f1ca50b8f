// What the absence of disks means for the data of volumes, as the map tells it. Pure; plain values.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "cluster/map/map.h"

namespace sp::mgmt {

struct SetState;

struct DataEffect {
  enum class Kind { none, available, writes_wait, unavailable };  // the worst comes last
  Kind kind = Kind::none;
  uint32_t spare = UINT32_MAX;  // how many more copies or columns the weakest data may lose

  void add(const DataEffect& other);  // keeps the worse of both
  std::string text() const;           // about "it", a disk or a node
};

// Of each disk that is down and is to hold data of a volume or snapshot.
std::map<DiskId, DataEffect> effects_of_down_disks(const map::Map& map);

// The sets that take no writes, of the groups in which none of these holds a volume or snapshot.
std::map<GroupId, std::set<uint16_t>> stopped_and_unused(
    const map::Map& map, const std::function<bool(const SetState&)>& stands_still);

}  // namespace sp::mgmt

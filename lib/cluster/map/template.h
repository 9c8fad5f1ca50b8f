// What an administrator wants of volumes and where their copies go: row types of the map, like
// those in map/map.h. Changed as a whole, and only from what they still are (command
// ChangeTemplate).
#pragma once
#include <cstdint>
#include <set>
#include <string>

#include "platform/base/ids.h"

namespace sp::map {

struct PlacementGroup {
  std::string name;
  std::set<DiskId> disks;
};

constexpr uint64_t bytes_per_second_max = uint64_t{1} << 60;
constexpr uint32_t guaranteed_iops_max = 10'000'000;

struct Limits {  // per volume; 0 = unlimited
  uint64_t iops = 0;
  uint64_t bytes_per_second = 0;
  bool per_gib = false;  // both are for each GiB of the volume; from feature level 6 on
  // Not a limit: so many a second do not wait for the turns of others (serve/guarantees.h); from
  // feature level 6 on.
  uint32_t guaranteed_iops = 0;
  bool iops_in_thousandths = false;  // only where it is no whole number; from feature level 8 on

  // What clients have to keep for a volume of this size: totals, and no guarantee.
  Limits for_size(uint64_t size_bytes) const;
  // Those of `other` where this says nothing, as far as both are of one kind.
  Limits or_else(const Limits& other) const;
  bool operator==(const Limits&) const = default;
};

struct Template {
  std::string name;
  uint8_t copies = 3;
  uint8_t min_copies = 2;  // fewer in-sync copies: writes wait
  std::string place_all, place_tail,
      place_head;  // placement groups: middle copies, the copy that serves reads, the first
  uint64_t size_bytes = 0;  // default size of its volumes; 0: none
  Limits limits;
  GroupId group = 0;
  // Not 0 while copies are added. It replaces min_copies when they are complete (map/copy_count.h).
  uint8_t min_copies_next = 0;
  bool operator==(const Template&) const = default;
};

}  // namespace sp::map

// Balance: which disk sets move, so that the fullest disks hold less. Placement spreads sets by the
// weight of disks, and knows nothing of what they hold: where templates share some disks, or their
// volumes differ much, some fill up long before the others. Pure.
//
// Each move takes one copy of one set from the fullest disk that it helps to the emptiest one that
// may have it, so there are few, and each counts. Copies stay on different fault sets and where
// their template places them. All that comes to a disk has room there before anything has left it.
// Of a coded group one column of a band may move as well; one of data takes the leader of its set
// with it.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/map/retarget.h"

namespace sp::map {

struct DiskFill {  // in bytes
  uint64_t used = 0, capacity = 0;
};

struct BalanceRequest {
  std::map<SetId, uint64_t> sets;    // what a copy holds
  std::map<DiskId, DiskFill> disks;  // that serve
  std::string template_name;         // only its sets move; empty: all
  uint32_t fill_percent_max = 90;
  size_t moves_max = 1024;                // then it is time to look again
  std::map<GroupId, uint64_t> columns{};  // what each column of a coded group holds
};

struct BalancePlan {
  struct Change {  // of one disk, once all has moved
    uint64_t before = 0, after = 0, capacity = 0;
    uint64_t comes = 0;  // that has to be written there
  };
  std::vector<SetTarget> sets;     // and columns, see map/group_placement.h
  std::map<DiskId, Change> disks;  // those that are in it
  uint64_t bytes = 0;              // to be copied
  // Of all disks that could take part, in per mille.
  uint32_t fullest_before = 0, fullest_after = 0;
};

BalancePlan plan_balance(const Map& map, const BalanceRequest& request);

// What is on its way to other disks and may as well stay where it is: the sets, and their targets
// without that. `group`: only of this one; 0: of all.
std::vector<SetTarget> stop_moves(const Map& map, GroupId group);

// What comes to each disk when these sets get their new targets.
std::map<DiskId, uint64_t> room_needed(const Map& map, const std::vector<SetTarget>& sets,
                                       const std::map<SetId, uint64_t>& bytes);

}  // namespace sp::map

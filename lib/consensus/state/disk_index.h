// DiskIndex: the disks of each server, and the disk sets that mention each disk. With it, a server
// that comes or goes costs as much as it holds, however large the cluster is.
//
// Invariant: after follow() for each accepted command, it equals an index that is built from the
// map. A plain value.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "consensus/state/rows_before.h"

namespace sp::state {

// Whether the disk holds a copy of the disk set, or is to get one.
bool mentions(const map::DiskSet& set, DiskId disk);

class DiskIndex {
 public:
  explicit DiskIndex(const map::Map& map);

  // `before`: the rows that a command has touched, as they were. `map` is its result.
  void follow(const RowsBefore& before, const map::Map& map);

  std::set<DiskId> disks_of(ServiceId server) const;
  const std::vector<SetId>& sets_on(DiskId disk) const;  // sorted

  bool operator==(const DiskIndex&) const = default;

 private:
  void replace(SetId id, const map::DiskSet& before, const map::DiskSet& now);

  std::set<std::pair<ServiceId, DiskId>> disks_;
  std::map<DiskId, std::vector<SetId>> sets_;  // no list is empty
};

}  // namespace sp::state

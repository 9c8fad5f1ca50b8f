// What full disks mean for the trash: which entries are too small to be worth an early deletion,
// and the record of those that were deleted early. jobs/emptier.cc acts on it. Pure.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/findings.h"
#include "cluster/map/command.h"
#include "mgmt/planning/usage.h"

namespace sp::mgmt {

struct Shortage {  // of a disk that is as full as sp-status warns of
  double excess_bytes = 0;
  double negligible_bytes = 0;  // freeing less than this does not help
  bool is_critical = false;
};
using Shortages = std::map<DiskId, Shortage>;
Shortages shortages_of(const std::vector<member::ServiceReport>& reports);

// What part of a group's content each disk holds.
std::map<DiskId, double> disk_shares_of(const map::Map& map, GroupId group);

// The groups with data on these disks. The trash may keep their entries only for seconds.
std::set<GroupId> groups_on(const map::Map& map, const Shortages& shortages);

// The smallest entries, which together hold a negligible part of each full disk. `usage` is null if
// it is not known. An entry then counts with its whole size.
std::set<VolumeId> negligible_trash(const map::Map& map, Shortages shortages, const Usage* usage);

// The disks on which the cluster would delete an entry early, if they became nearly full.
std::set<DiskId> disks_with_trash(const map::Map& map, const Usage* usage);

// The key is the time in seconds since 1970, followed by "~GLOBALID". The value is the name.
inline constexpr char emptied_bucket[] = "sp-trash-emptied";
struct EarlyDeletion {
  std::string key, name;
};
EarlyDeletion early_deletion_of(const map::Map& map, VolumeId entry, int64_t now_ms);
// Adds them to the bucket, and drops its oldest pairs.
map::SetBucket record_early_deletions(const map::Map& map, const std::vector<EarlyDeletion>& added);
void find_early_deletions(const map::Map& map, int64_t now_ms, Findings& findings);

}  // namespace sp::mgmt

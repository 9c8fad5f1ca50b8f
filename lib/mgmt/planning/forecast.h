// Forecast: how full each disk gets once all that is under way has arrived, and whether one more
// operation fits beside it. Every operation that moves or adds data is judged here.
//
// Under way are copies and columns that go to other disks, stripes that become copies again, and
// volumes that move. All that comes to a disk needs room before anything has left it. The limit,
// limits::fill_percent_planned, lies below the fill at which clients stop. Plain values.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "cluster/map/healing.h"
#include "cluster/map/retarget.h"
#include "mgmt/planning/erasure.h"

namespace sp::mgmt {

// On the copy of a move that was begun by force: it goes on while the disks are below the limit.
inline constexpr char forced_move_tag[] = "forced";

// Where sets and columns are to be.
struct Rearrangement {
  std::map<SetId, std::vector<DiskId>> sets{}, columns{};  // by set, and by band
  GroupId doubled = 0;  // its rows are those that it has when its present split is complete
};
// What placement makes of the groups that use these placement groups, after `edit`. That gets only
// the tables that placement looks at.
Rearrangement placed_after(const map::Map& map, const std::set<std::string>& placement_groups,
                           const std::function<void(map::Map&)>& edit);
// What placement makes of the one group that the command heals.
Rearrangement placed_after_healing(const map::Map& map, const map::HealDisks& command);
// What placement makes of the group when the number of its sets has doubled.
Rearrangement placed_after_doubling(const map::Map& map, GroupId group);
std::set<std::string> placement_groups_with(const map::Map& map, DiskId disk);

class Forecast {
 public:
  using Reports = std::vector<member::ServiceReport>;
  using ByDisk = std::map<DiskId, uint64_t>;

  // The arguments outlive it. Without `usage` each volume counts as full; that is an upper bound
  // only while is_at_rest() holds.
  Forecast(const map::Map& map, const Reports& reports, const Usage* usage);
  // No copy and no column is on its way.
  static bool is_at_rest(const map::Map& map);

  // Each of these is Code::refused, and names the disk, where one would be above the limit.
  Status check(const Rearrangement& change);
  Status check_bytes(const Rearrangement& change);  // for plans that know nothing of objects
  // Of disks that are added: that is the cure for full ones. It may fill a disk as far as the
  // fullest one is now, and what leaves a disk is taken off.
  Status check_relief(const Rearrangement& change);
  Status check_undoing(GroupId group);
  // Of a copy of the volume or snapshot in `group`, which shares what the snapshot `parent` holds.
  Status check_move(VolumeId volume, VolumeId parent, GroupId group);
  Status check_addition(const std::map<GroupId, uint64_t>& bytes);  // of one copy, by group
  // For the mover: how many bytes this move may copy before it asks again; older moves come first.
  // Code::no_space: its disks are at the limit, and its copy holds room that others need.
  Result<uint64_t> allowance(const map::Move& move);

  // Of the disks that the last check would add to, in per cent.
  uint64_t highest_percent() const { return highest_percent_; }
  // What moves of volumes and undone stripes will add, for plans that count copies by themselves.
  ByDisk beside_copies() const;
  // How full each disk is when it has all its copies and columns. Needs `usage`.
  DiskUsage with_all_copies() const;
  const Codings& codings() const { return codings_; }

 private:
  struct Shift {
    ByDisk comes, stays_away, leaves;  // stays_away: of what was under way
    ByDisk objects{};                  // that come with copies
  };
  void estimate_sets();
  void add_copies_and_columns();
  void add_absent_disks();
  void add_moves(VolumeId before_copy);
  uint64_t left_of(const map::Move& move) const;
  uint64_t content_of(const map::Volume& volume, VolumeId shared) const;
  uint64_t column_bytes(GroupId group) const;
  ByDisk spread(GroupId group, uint64_t bytes) const;
  ByDisk undone(GroupId also) const;
  Shift shift_of(const Rearrangement& change) const;
  uint64_t under_way(DiskId disk) const;
  uint64_t objects_of(const map::DiskSet& set, uint64_t bytes) const;
  ByDisk objects_under_way() const;
  Status judge(const Shift& shift, bool is_relief);
  Status judge_incoming(const Shift& shift);
  Status judge_objects(const Shift& shift) const;

  const map::Map& map_;
  const Usage* usage_;
  Codings codings_;
  DiskUsage disks_;                      // as reported, or else as estimated
  std::map<SetId, uint64_t> set_bytes_;  // that a copy takes along
  ByDisk copies_, undoing_, moves_;      // under way
  std::map<GroupId, uint64_t> moving_;   // what moves_ is made of, of one copy
  uint64_t highest_percent_ = 0;
};

}  // namespace sp::mgmt

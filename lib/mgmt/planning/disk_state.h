// DiskStates: how disks are, as members of their objects: what was agreed of them, and what their
// servers have reported. Lives as long as the map and the reports that it was made of.
#pragma once
#include <map>
#include <string_view>
#include <vector>

#include "api/value.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/drive_states.h"

namespace sp::mgmt {

// How full a disk is, by its blocks or by its objects, whichever is more.
struct Filling {
  uint64_t percent = 0;
  bool of_objects = false;  // a little in each of very many pieces of 4 MiB
};
Filling filling_of(const member::DiskReport& report);

class DiskStates {
 public:
  DiskStates(const map::Map& map, const std::vector<member::ServiceReport>& reports,
             int64_t now_ms);

  std::string_view drained(DiskId disk) const;        // on, off or paused
  void put_scrubbing(Json& json, DiskId disk) const;  // those of UpDiskSummary
  void put_state(Json& json, DiskId disk) const;      // those that are ours alone
  const wire::DiskNews& news(DiskId disk) const;

 private:
  const map::DiskCare& care(DiskId disk) const;

  const map::Map& map_;
  std::map<DiskId, const wire::DiskNews*> news_;
  DriveStates drives_;
  int64_t now_ms_;
};

}  // namespace sp::mgmt

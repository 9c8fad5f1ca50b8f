// DriveStates: the drives below the disks that serve, as their servers have lately reported them.
// A drive counts once, however many disks and servers it has. Health that was not reported is
// unknown, never good. Lives as long as the map and the reports that it was made of.
#pragma once
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/findings.h"
#include "api/value.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

class DriveStates {
 public:
  DriveStates(const map::Map& map, const std::vector<member::ServiceReport>& reports);

  void put_drive(Json& json, DiskId disk) const;  // the member "drive" of a disk
  void put_summary(Json& json) const;             // the member "drives" of SpStatus
  void find(Findings& findings) const;

 private:
  struct Drive {
    const wire::DriveNews* news = nullptr;
    std::set<DiskId> disks;
  };
  void find_ill(FindingCode code, std::string wire::DriveNews::*why, const char* word,
                Findings& findings) const;
  void find_by_kernel(Findings& findings) const;

  const map::Map& map_;
  std::map<std::pair<NodeId, std::string>, Drive> drives_;
  // A disk on a RAID or a logical volume has several drives: the worst of them.
  std::map<DiskId, const wire::DriveNews*> of_disk_;
};

}  // namespace sp::mgmt

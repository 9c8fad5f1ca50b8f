// SpaceWatch: which exports have data on a disk that is nearly full. It asks the members that have
// the volumes for their reports, and asks nothing while it watches no export. What it knows of a
// disk stays while there is no report of it.
//
// The ExportVolumes outlive it. Thread rule: one reactor. `changed` never runs inside a call.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "access/target/export_volumes.h"

namespace sp::target {

class SpaceWatch {
 public:
  SpaceWatch(io::Host& host, const ExportVolumes& volumes, std::function<void()> changed);

  void watch(std::set<VolumeId> keys);  // instead of the earlier ones
  bool is_low(VolumeId key) const { return low_.contains(key); }

 private:
  void ask();
  void note(ClusterId cluster, const std::vector<member::ServiceReport>& reports);
  void judge();

  io::Host& host_;
  const ExportVolumes& volumes_;
  const std::function<void()> changed_;
  std::set<VolumeId> watched_, low_;
  std::map<ClusterId, std::set<DiskId>> filling_;
  io::Timer timer_;
  Lifetime lifetime_;
};

}  // namespace sp::target

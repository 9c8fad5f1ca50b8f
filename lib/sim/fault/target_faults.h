// TargetFaults: carries out those faults of a plan that are of target services and hosts. Most aim
// at the owner of an export. Each is repaired after a while, also during a hold.
//
// Nothing that a host has sent is delivered after the host has given its path up: no target could
// tell that from a new command (sp-targets(7)). Thread rule: the world's.
#pragma once
#include <functional>
#include <memory>
#include <vector>

#include "sim/cluster/target_services.h"
#include "sim/fault/fault_plan.h"

namespace sp::sim {

class TargetFaults {
 public:
  TargetFaults(Cluster& cluster, TargetServices& services, std::vector<VolumeId> exports)
      : cluster_(cluster), services_(services), exports_(std::move(exports)) {}
  // As ClusterFaults::start.
  void start(const std::vector<Fault>& plan, io::Duration from, io::Duration until);
  // No further faults, and no repairs: ClusterFaults::heal mends links and starts nodes.
  void stop() { alive_ = std::make_shared<char>(); }

 private:
  using Process = TargetServices::Process;
  void one(const Fault& fault);
  void end(io::Random& draws, Process& process);
  void stand_still(io::Random& draws, Process& process);
  void break_link(io::Random& draws, const Process& process);
  void hand_over(io::Random& draws, Process& process, VolumeId volume);
  void cut_off(const Process& process, io::Duration time);
  void after(io::Duration time, std::function<void()> work);

  Cluster& cluster_;
  TargetServices& services_;
  std::vector<VolumeId> exports_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::sim

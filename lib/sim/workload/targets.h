// Targets: the part of a run in which hosts use volumes by NVMe/TCP and iSCSI. Each protocol has
// two exports: on one a host writes stamped blocks or sectors beside a counter that all hosts
// raise, on the other they fence each other (sim/workload/shared_loads.h). Without the knob
// `targets` it does nothing and draws nothing. Thread rule: the world's.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "platform/base/ids.h"
#include "sim/fault/fault_plan.h"

namespace sp::sim {

class Cluster;
class FencingLoad;
class TargetFaults;
class TargetHost;
class TargetServices;
class Work;

class Targets {
 public:
  // All three outlive it.
  Targets(Cluster& cluster, const Knobs& knobs, const std::vector<Fault>& plan);
  ~Targets();

  std::string start();  // in a cluster that is at work; runs the world. What went wrong, or nothing
  void start_faults(io::Duration from, io::Duration until);
  void heal();
  void tend();
  void keep_reservations(bool keep);  // as FencingLoad
  bool is_reserving() const;
  void stop_work();
  bool idle() const;
  uint64_t operations() const;

  // Each says what is wrong, or nothing.
  std::string check();  // begins with the name of the checker
  std::string unsettled() const;
  std::string leaks() const;
  std::string waiting() const;  // what hosts wait for

 private:
  struct User {
    std::string name;
    std::unique_ptr<TargetHost> host;
  };
  std::vector<TargetHost*> connect(VolumeId volume, bool reserves);
  void add_stamps(VolumeId volume, TargetHost& host);

  Cluster& cluster_;
  const Knobs& knobs_;
  const std::vector<Fault>& plan_;
  std::unique_ptr<TargetServices> services_;
  std::unique_ptr<TargetFaults> faults_;
  std::vector<User> users_;
  std::vector<std::unique_ptr<Work>> works_;
  std::vector<FencingLoad*> fencing_;  // among them
};

}  // namespace sp::sim

// TargetServices: the target services of a simulated cluster, each a process of its own on one of
// the first storage nodes, with one group for each protocol; and the machines of hosts, which
// belong to no cluster. All is set up through management. Thread rule: the world's; the Cluster
// outlives it.
#pragma once
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/floating_addresses.h"
#include "sim/workload/host_path.h"

namespace sp::target {
class Service;
}

namespace sp::sim {

class TargetServices final : public Cluster::Lodgers {
 public:
  static constexpr uint32_t hosts_count = 3;
  static constexpr uint64_t export_bytes = 16u << 20;
  struct Options {
    std::vector<map::Protocol> protocols;
    uint32_t nodes = 2;
    uint32_t networks = 1;  // each has a port of its own. NVMe's second one is that of the nodes
  };
  struct Process {
    NodeId node = 0;
    map::Protocol protocol = map::Protocol::nvmf;
    io::SimHost* host = nullptr;
    std::unique_ptr<target::Addresses> addresses;
    std::shared_ptr<target::Service> service;  // null: it is down
  };

  TargetServices(Cluster& cluster, Options options);
  ~TargetServices() override;

  // These two run the world of a cluster that is at work.
  std::string set_up();  // what went wrong, or nothing
  Result<VolumeId> add_export(map::Protocol protocol, const std::string& name);  // to all hosts

  io::SimHost& host(uint32_t number) { return *hosts_.at(number); }
  // NVMe: to each portal. iSCSI: to each address of the group.
  std::vector<HostPath::Options> paths(VolumeId volume, uint32_t host) const;
  static uint16_t port_of(map::Protocol protocol, uint32_t network);
  void move(VolumeId volume, NodeId to);  // without waiting; 0: to any other one

  std::deque<Process>& processes() { return processes_; }
  Process* owner_of(VolumeId volume);  // by the newest map; null: none
  void start(Process& process);
  void end(Process& process, io::SimHost::Death death);
  void start(NodeId node) override;
  void end(NodeId node, io::SimHost::Death death) override;
  void pause(NodeId node, io::Duration time) override;
  size_t connections_max() const override;
  void tend() { addresses_.expire(); }

  // Each says what is wrong, or nothing.
  std::string check();            // of each agreed map: nothing is with a service that is down
  std::string unsettled() const;  // each export is served, each portal open, at one service alone
  std::string leaks() const;      // what is open though no host asks for anything

 private:
  std::string add_group(map::Protocol protocol);
  std::string unserved(const map::Map& map, const Process& process) const;

  Cluster& cluster_;
  Options options_;
  FloatingAddresses addresses_;
  std::deque<Process> processes_;
  std::vector<io::SimHost*> hosts_;
  std::map<VolumeId, std::string> names_;
  uint64_t checked_index_ = 0;
};

}  // namespace sp::sim

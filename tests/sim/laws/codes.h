// Each code of a finding is seen to come and to go. Each has one row in one of these tables.
// Thread rule: the world's.
#pragma once
#include <string>
#include <vector>

#include "sim/laws/law.h"

namespace sp::sim::laws {

// A case that is about one code. That code is absent when a row begins.
class Sighting {
 public:
  Sighting(Case& one, std::string code) : one(one), cluster(one.cluster), code_(std::move(code)) {}

  // Waits for the finding. It has to list this disk and its node, if one is given.
  Status comes(DiskId disk = 0);
  bool has_come() const { return has_come_; }

  Status post(const std::string& path, const std::string& json = "");
  void end_server(NodeId node) { cluster.end_server(cluster.node(node), Cluster::Death::process); }
  void start_server(NodeId node) { cluster.start_server(cluster.node(node)); }
  void restart_server(NodeId node) { end_server(node), start_server(node); }

  Case& one;
  Cluster& cluster;

 private:
  std::string code_;
  bool has_come_ = false;
};

// `run` brings the cause about, calls comes(), and ends the cause. Then the finding has to go, and
// the status has to become ok. The cluster has three nodes, disk N on node N, and no volume.
struct SimulatedCode {
  std::string code;
  std::function<Status(Sighting&)> run;
  std::function<void(ClusterSetup&)> shape = nullptr;
};
extern const std::vector<SimulatedCode> codes_of_nodes, codes_of_networks, codes_of_disks,
    codes_of_data;

void with_load(ClusterSetup& setup);  // the volume of plain_setup()

}  // namespace sp::sim::laws

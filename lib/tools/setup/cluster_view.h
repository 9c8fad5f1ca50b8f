// ClusterView: what sp-setup needs to know about a running cluster. A plain value. It comes from
// calls that release 0.2.0 answers too, because an upgrade begins with the old services.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "api/schema.h"
#include "platform/base/ids.h"

namespace sp::cli {
class Remote;
}

namespace sp::setup {

struct ClusterView {
  struct Node {
    NodeId id = 0;
    std::string name, address, status, maintenance;
    bool voting = false;
    int64_t maintenance_until_s = 0;
    void fields(api::Schema& v);
  };
  struct Host {
    NodeId id = 0;
    std::string name, address, state;
    void fields(api::Schema& v);
  };
  struct Disk {
    DiskId id = 0;
    uint32_t server_number = 0;  // node + 1000 * (instance - 1)
    std::string device;          // empty while it is down
    bool is_flash = false;
    void fields(api::Schema& v);
  };
  struct Group {
    std::vector<uint32_t> disks;
    void fields(api::Schema& v);
  };
  struct Service {
    NodeId node = 0;
    std::string status;
    std::optional<int64_t> started_s;
    std::vector<uint32_t> pending_disks;
    void fields(api::Schema& v);
  };
  struct Services {
    std::map<std::string, Service> servers, mgmt;
    void fields(api::Schema& v);
  };
  struct Summary {
    struct Cluster {
      bool has_quorum = false;
      uint32_t feature_level = 0;
      int64_t time_s = 0;
      std::optional<NodeId> active_mgmt;
      void fields(api::Schema& v);
    } cluster;
    struct Redundancy {
      uint64_t degraded = 0;
      void fields(api::Schema& v);
    } sets, bands;
    void fields(api::Schema& v);
  };

  std::map<std::string, Node> nodes;  // with the removed ones
  std::vector<Host> hosts;
  std::map<std::string, Disk> disks;
  std::map<std::string, Group> groups;  // by name
  Services services;
  Summary summary;
  void fields(api::Schema& v);
};

// Code::unreachable without a quorum.
Result<ClusterView> view_cluster(cli::Remote& remote);

// "10.0.0.1" for "10.0.0.1:4700".
std::string without_port(const std::string& address);

}  // namespace sp::setup

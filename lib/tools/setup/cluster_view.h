// ClusterView: what sp-setup needs to know about a running cluster. A plain value. It comes from
// calls that the previous release answers too, because an upgrade begins with the old services.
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
    std::string room{};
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
    std::string device;
    bool is_flash = false;
    std::string state = "up", serial{}, journal{};
    uint64_t used_bytes = 0, sector_count = 0;  // only of a disk that is up
    bool is_up() const { return state == "up" || state == "draining"; }
    NodeId node() const { return static_cast<NodeId>(server_number % 1000); }
    uint8_t server() const { return static_cast<uint8_t>(server_number / 1000 + 1); }
    void fields(api::Schema& v);
  };
  struct Group {
    std::vector<uint32_t> disks;
    void fields(api::Schema& v);
  };
  struct Template {
    struct Erasure {
      std::string scheme;
      void fields(api::Schema& v);
    };
    std::string name, group, head_group, tail_group;
    uint32_t copies = 0;
    std::optional<Erasure> erasure{};
    void fields(api::Schema& v);
  };
  struct Service {
    NodeId node = 0;
    std::string status;
    std::optional<int64_t> started_s;
    std::vector<uint32_t> pending_disks;
    std::string target{};  // of a target service, such as "iscsi 2.1"
    bool is_running() const { return status == "running"; }
    void fields(api::Schema& v);
  };
  struct Services {
    std::map<std::string, Service> servers, mgmt, clients;
    void fields(api::Schema& v);
  };
  struct Summary {
    struct Cluster {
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
  std::vector<Template> templates;
  Services services;
  Summary summary;
  void fields(api::Schema& v);

  const Node* node(NodeId id) const;  // null: unknown
  const Disk* disk(DiskId id) const;
  std::vector<std::string> groups_with(DiskId id) const;
};

// What depends on single computers.
struct ClusterUse {
  struct Attachment {
    std::string volume, global_id, target, guest_of;
    uint32_t client = 0;
    void fields(api::Schema& v);
  };
  struct Portal {
    std::string address;
    NodeId home = 0;
    void fields(api::Schema& v);
  };
  struct Key {
    NodeId node = 0;
    std::string roles, state;
    void fields(api::Schema& v);
  };
  std::vector<Attachment> attachments;
  std::vector<Portal> portals;
  std::vector<Key> keys;
  void fields(api::Schema& v);
};

// The node or host on which this client runs.
NodeId computer_of_client(const ClusterView& view, uint32_t client);

// Code::unreachable without a quorum.
// By an answer of SpStatus, of any release. Code::unreachable: it has no quorum. Code::refused: its
// feature level is too low for the programs of this release.
Status check_can_be_managed(const api::Value& status);
Result<ClusterView> view_cluster(cli::Remote& remote);
Result<ClusterUse> view_use(cli::Remote& remote);

// "10.0.0.1" for "10.0.0.1:4700".
std::string without_port(const std::string& address);

}  // namespace sp::setup

// The calls about NVMe/TCP and iSCSI targets (sp-target(8)).
#pragma once
#include "api/call.h"
#include "api/target_words.h"
#include "cluster/map/target_commands.h"
#include "cluster/map/target_rules.h"

namespace sp::api {

// A target service. Zero: not given.
struct TargetPlace {
  NodeId node = 0;
  uint8_t instance = 0;
  void fields(Schema& v) {
    v("node", node, as::optional | as::range(1, limits::nodes_max));
    v("instance", instance,
      as::optional | as::range(1, map::targets_per_node_max(map::Protocol::nvmf)));
    if (v.reader()) v.check(instance == 0 || v.reader()->has("node"), "instance needs node");
  }
};

inline void check_portal(Schema& v, const std::string& address) {
  if (const auto words = parse_portal(address); !words.ok())
    v.check(false, words.error().message());
}

inline void portal_member(Schema& v, std::string& address) {
  v("address", address);
  if (v.reader() && v.reader()->object()["address"].text()) check_portal(v, address);
}

struct SpTargetBaseName {
  static constexpr CallInfo call{"POST", "SpTargetBaseName", "Set the base name.",
                                 needs(Role::operator_)};
  std::string name{};
  void fields(Schema& v) { v("name", name); }
};

struct SpTargetGroupAdd {
  static constexpr CallInfo call{"POST", "SpTargetGroupAdd", "Create a target group.",
                                 needs(Role::operator_)};
  std::string name{}, protocol{};
  std::vector<std::string> addresses{};
  void fields(Schema& v) {
    v("name", name);
    v("protocol", protocol, as::choice("nvmf iscsi"));
    v("addresses", addresses, as::optional | as::texts(map::portals_per_group_max));
    for (const std::string& address : addresses) check_portal(v, address);
  }
};

struct SpTargetPortalAdd {
  static constexpr CallInfo call{"POST", "SpTargetPortalAdd", "Add a portal to a target group.",
                                 needs(Role::operator_)};
  std::string group{}, address{};
  TargetPlace home{};
  bool fixed = false;
  void fields(Schema& v) {
    v("group", group);
    portal_member(v, address);
    home.fields(v);
    v("fixed", fixed, as::optional);
  }
};

struct SpTargetPortalDelete {
  static constexpr CallInfo call{"POST", "SpTargetPortalDelete", "Delete a portal.",
                                 needs(Role::operator_)};
  std::string address{};
  void fields(Schema& v) { portal_member(v, address); }
};

struct SpTargetHostAdd {
  static constexpr CallInfo call{"POST", "SpTargetHostAdd", "Add a host.", needs(Role::operator_)};
  map::PutTargetHost host{};  // its `create` is not sent
  void fields(Schema& v) {
    v("name", host.name);
    v("user", host.user);
    v("secret", host.secret);
    v("targetUser", host.target_user);
    v("targetSecret", host.target_secret);
    v("addNetworks", host.add_networks, as::optional | as::texts(map::networks_per_host_max));
    v("removeNetworks", host.remove_networks, as::optional | as::texts(map::networks_per_host_max));
    if (map::protocol_of_host(host.name) != map::Protocol::nvmf) return;
    v.check(host.user.value_or("").empty() && host.target_user.value_or("").empty(),
            "NVMe has no users: a host proves itself by its name and its secret");
    for (const auto* secret : {&host.secret, &host.target_secret}) {
      const Status valid = secret->value_or("").empty() ? Status() : check_nvme_secret(**secret);
      if (!valid.ok()) v.check(false, valid.error().message());
    }
  }
};

struct SpTargetHostUpdate : SpTargetHostAdd {
  static constexpr CallInfo call{"POST", "SpTargetHostUpdate", "Change a host.",
                                 needs(Role::operator_)};
};

struct SpTargetHostDelete {
  static constexpr CallInfo call{"POST", "SpTargetHostDelete", "Delete a host.",
                                 needs(Role::operator_)};
  std::string name{};
  void fields(Schema& v) { v("name", name); }
};

// Which hosts get or lose which volumes.
struct ExportAccess {
  std::vector<std::string> volumes{}, hosts{};
  bool all_hosts = false, force = false;
  void fields(Schema& v) {
    // It is required, but the check has its own wording.
    v("volumes", volumes,
      (v.reader() ? as::optional : as::local) | as::texts(map::exports_per_group_max));
    v.check(!volumes.empty(), "volumes: name at least one");
    v("hosts", hosts, as::optional | as::texts(map::hosts_per_export_max));
    v("allHosts", all_hosts, as::optional);
    v("force", force, as::optional);
  }
};

struct SpTargetExport : ExportAccess {
  static constexpr CallInfo call{"POST", "SpTargetExport",
                                 "Export volumes or snapshots, or add hosts to their exports.",
                                 needs(Role::volumes, Scope::tenants)};
  using Answer = Value;
  std::optional<std::string> group{};
  std::optional<bool> read_only{};
  std::optional<uint16_t> physical_block_bytes{};
  void fields(Schema& v) {
    v("group", group);
    v.check(group != "", "group must not be empty");
    v("readOnly", read_only);
    v("physicalBlock", physical_block_bytes, as::range(512, 4096));
    v.check(physical_block_bytes.value_or(512) == 512 || physical_block_bytes == 4096,
            "physicalBlock must be 512 or 4096");
    ExportAccess::fields(v);
  }
};

struct SpTargetUnexport : ExportAccess {
  static constexpr CallInfo call{"POST", "SpTargetUnexport",
                                 "Delete exports, or remove hosts from them.",
                                 needs(Role::volumes, Scope::tenants)};
  using Answer = Value;
};

struct SpTargetMove {
  static constexpr CallInfo call{"POST", "SpTargetMove/{volume}",
                                 "Move an export or an NFS share to another service.",
                                 needs(Role::operator_)};
  using Answer = Value;
  std::string volume{};
  TargetPlace to{};
  void fields(Schema& v) {
    v.path(volume);
    to.fields(v);
  }
};

constexpr uint32_t iscsi_controller_id_max = 4095;

struct IscsiQuery {
  std::vector<uint16_t> controller_ids{};  // empty: all
  void fields(Schema& v) {
    v("controllerIds", controller_ids, as::optional | as::ids(iscsi_controller_id_max));
    v.ignore("msecsTimeout");  // reports are there already
  }
};

struct IscsiSessionsInfo : IscsiQuery {
  static constexpr CallInfo call{"GET", "iSCSISessionsInfo",
                                 "List the iSCSI sessions, as the services have reported them.",
                                 needs(Role::viewer)};
};

struct IscsiInterfacesInfo : IscsiQuery {
  static constexpr CallInfo call{"GET", "iSCSInterfacesInfo",
                                 "List the iSCSI services and the portals that each one holds.",
                                 needs(Role::viewer)};
};

struct IscsiConfigChange {
  static constexpr CallInfo call{"POST", "iSCSIConfig", "Change the iSCSI configuration.",
                                 needs(Role::volumes)};
  static constexpr size_t commands_max = 1024;
  Deferred<std::vector<Value>> commands{};  // mgmt/calls/iscsi_changes.cc has their table
  void fields(Schema& v) {
    // It is required, but the check has its own wording.
    v("commands", commands, v.reader() ? as::optional : as::local);
    v.check(commands.received.array() && commands.received.array()->size() <= commands_max,
            "commands must be a list of at most " + std::to_string(commands_max));
  }
};

}  // namespace sp::api

#include "tools/setup/cluster_view.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/versions.h"
#include "tools/cli/remote.h"

namespace sp::setup {

void ClusterView::Node::fields(api::Schema& v) {
  v("id", id);
  v("name", name);
  v("address", address);
  v("status", status);
  v("voting", voting);
  v("maintenance", maintenance);
  v("maintenanceUntil", maintenance_until_s);
  v("room", room, api::as::optional);
}

void ClusterView::Host::fields(api::Schema& v) {
  v("id", id);
  v("name", name);
  v("address", address);
  v("state", state);
}

void ClusterView::Disk::fields(api::Schema& v) {
  v("id", id);
  v("serverId", server_number);
  v("device", device, api::as::optional);
  v("ssd", is_flash);
  v("state", state);
  v("serial", serial);
  v("journal", journal, api::as::optional);
  v("objectsOnDiskSize", used_bytes, api::as::optional);
  v("sectorsCount", sector_count, api::as::optional);
}

void ClusterView::Template::Erasure::fields(api::Schema& v) { v("scheme", scheme); }

void ClusterView::Template::fields(api::Schema& v) {
  v("name", name);
  v("placeAll", group);
  v("placeHead", head_group);
  v("placeTail", tail_group);
  v("replication", copies);
  v("erasure", erasure);
}

void ClusterView::Group::fields(api::Schema& v) { v("disks", disks); }

void ClusterView::Service::fields(api::Schema& v) {
  v("nodeId", node);
  v("status", status);
  v("startTime", started_s);
  v("pendingDisks", pending_disks, api::as::optional);
  v("target", target, api::as::optional);
}

void ClusterView::Services::fields(api::Schema& v) {
  v("servers", servers);
  v("mgmt", mgmt);
  v("clients", clients);
}

void ClusterView::Summary::Cluster::fields(api::Schema& v) {
  v("featureLevel", feature_level);
  v("time", time_s);
  v("activeMgmt", active_mgmt);
}

void ClusterView::Summary::Redundancy::fields(api::Schema& v) { v("degraded", degraded); }

void ClusterView::Summary::fields(api::Schema& v) {
  v("cluster", cluster);
  v("sets", sets);
  v("bands", bands);
}

void ClusterView::fields(api::Schema& v) {
  v("SpNodesList", nodes);
  v("SpHostsList", hosts, api::as::optional);
  v("DisksList", disks);
  v("PlacementGroupsList", groups);
  v("VolumeTemplatesList", templates);
  v("ServicesList", services);
  v("SpStatus", summary);
}

const ClusterView::Node* ClusterView::node(NodeId id) const {
  const auto found = nodes.find(std::to_string(id));
  return found == nodes.end() ? nullptr : &found->second;
}

const ClusterView::Disk* ClusterView::disk(DiskId id) const {
  const auto found = disks.find(std::to_string(id));
  return found == disks.end() ? nullptr : &found->second;
}

std::vector<std::string> ClusterView::groups_with(DiskId id) const {
  std::vector<std::string> names;
  for (const auto& [name, group] : groups)
    if (std::ranges::count(group.disks, uint32_t{id}) != 0) names.push_back(name);
  return names;
}

void ClusterUse::Attachment::fields(api::Schema& v) {
  v("volume", volume);
  v("globalId", global_id);
  v("target", target, api::as::optional);
  v("guestOf", guest_of, api::as::optional);
  v("client", client);
}

void ClusterUse::Portal::fields(api::Schema& v) {
  v("address", address);
  v("homeNode", home);
}

void ClusterUse::Key::fields(api::Schema& v) {
  v("id", node);
  v("roles", roles);
  v("state", state);
}

void ClusterUse::fields(api::Schema& v) {
  v("SpAttachmentsList", attachments);
  v("SpTargetPortals", portals);
  v("SpNodeKeys", keys);
}

// The list of services gives a host the node 0.
NodeId computer_of_client(const ClusterView& view, uint32_t client) {
  const auto found = view.services.clients.find(std::to_string(client));
  const bool is_on_node = found != view.services.clients.end() && found->second.node != 0;
  return is_on_node ? found->second.node : static_cast<NodeId>(client);
}

Result<ClusterUse> view_use(cli::Remote& remote) {
  api::Value::Object answers;
  for (const char* call : {"SpAttachmentsList", "SpTargetPortals", "SpNodeKeys"}) {
    SP_TRY(api::Value answer, remote.get(call));
    answers.emplace_back(call, std::move(answer));
  }
  return api::decode<ClusterUse>(api::Value(std::move(answers)));
}

Status check_can_be_managed(const api::Value& status) {
  const api::Value& cluster = status["cluster"];
  if (!cluster["quorum"].boolean_or_false())
    return Error(Code::unreachable, "the cluster has no quorum. See sp-recovery(7)");
  const int64_t level = cluster["featureLevel"].integer_or_zero();
  if (level >= feature_level_least) return {};
  return Error(Code::refused,
               fmt::format("the cluster runs with feature level {0}, and this release needs {1}; "
                           "nothing was changed. First install release 0.4.0 on all computers, and "
                           "run 'sp-node raise-level {1}'. See OLDER CLUSTERS in sp-upgrade(7)",
                           level, feature_level_least));
}

Result<ClusterView> view_cluster(cli::Remote& remote) {
  api::Value::Object answers;
  // The status comes after the services, so it knows each restart that they show.
  for (const char* call : {"SpNodesList", "DisksList", "PlacementGroupsList", "VolumeTemplatesList",
                           "ServicesList", "SpStatus"}) {
    SP_TRY(api::Value answer, remote.get(call));
    answers.emplace_back(call, std::move(answer));
  }
  SP_CHECK(check_can_be_managed(answers.back().second));
  SP_TRY(api::Value hosts, remote.get("SpHostsList"));
  answers.emplace_back("SpHostsList", std::move(hosts));
  return api::decode<ClusterView>(api::Value(std::move(answers)));
}

std::string without_port(const std::string& address) {
  const auto parsed = io::Address::parse(address);
  return parsed.ok() ? parsed->host : address;
}

}  // namespace sp::setup

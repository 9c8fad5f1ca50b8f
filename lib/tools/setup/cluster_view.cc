#include "tools/setup/cluster_view.h"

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
}

void ClusterView::Group::fields(api::Schema& v) { v("disks", disks); }

void ClusterView::Service::fields(api::Schema& v) {
  v("nodeId", node);
  v("status", status);
  v("startTime", started_s);
  v("pendingDisks", pending_disks, api::as::optional);
}

void ClusterView::Services::fields(api::Schema& v) {
  v("servers", servers);
  v("mgmt", mgmt);
}

void ClusterView::Summary::Cluster::fields(api::Schema& v) {
  v("quorum", has_quorum);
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
  v("ServicesList", services);
  v("SpStatus", summary);
}

Result<ClusterView> view_cluster(cli::Remote& remote) {
  constexpr int64_t first_level_with_hosts = 9;
  api::Value::Object answers;
  // The status comes after the services, so it knows each restart that they show.
  for (const char* call :
       {"SpNodesList", "DisksList", "PlacementGroupsList", "ServicesList", "SpStatus"}) {
    SP_TRY(api::Value answer, remote.get(call));
    answers.emplace_back(call, std::move(answer));
  }
  SP_TRY(const auto summary, api::decode<ClusterView::Summary>(answers.back().second));
  if (!summary.cluster.has_quorum)
    return Error(Code::unreachable, "the cluster has no quorum. See sp-recovery(7)");
  if (summary.cluster.feature_level >= first_level_with_hosts) {
    SP_TRY(api::Value hosts, remote.get("SpHostsList"));
    answers.emplace_back("SpHostsList", std::move(hosts));
  }
  return api::decode<ClusterView>(api::Value(std::move(answers)));
}

std::string without_port(const std::string& address) {
  const auto parsed = io::Address::parse(address);
  return parsed.ok() ? parsed->host : address;
}

}  // namespace sp::setup

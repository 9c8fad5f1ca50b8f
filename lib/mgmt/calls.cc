#include "mgmt/calls.h"

#include <fmt/format.h>

#include "mgmt/calls/attachments.h"
#include "mgmt/calls/buckets.h"
#include "mgmt/calls/otherwise.h"
#include "mgmt/calls/page.h"
#include "mgmt/calls/planned.h"
#include "mgmt/calls/requests.h"
#include "mgmt/calls/shares.h"
#include "mgmt/calls/sites.h"
#include "mgmt/calls/targets.h"
#include "mgmt/erasure.h"
#include "mgmt/gate.h"
#include "mgmt/jobs/emptier.h"
#include "mgmt/jobs/expiry.h"
#include "mgmt/prefixes.h"
#include "mgmt/settings.h"
#include "mgmt/status/parts.h"
#include "mgmt/token.h"
#include "mgmt/trash.h"

namespace sp::api {

namespace {

constexpr Call table[] = {
    {"GET", "ServicesList", services_list},
    {"GET", "ServersList", services_list},
    {"GET", "ServersListBlocked", services_list, true},
    {"GET", "NetworkPeersList", network_peers_list},
    {"GET", "TasksList", tasks_list},
    {"GET", "FaultSetsList", fault_sets_list},
    {"GET", "SpStatus", status_summary, true},
    {"POST", "SpAcknowledge", status_acknowledge},
    {"GET", "SpFigures", status_figures, true},
    {"GET", "SpSpaceFigures", space_figures},
    {"GET", "SpStateSave", state_save},
    {"GET", "SpNodesList", nodes_list},
    {"POST", "SpNodeAdd", node_add},
    {"POST", "SpNodeRemove/{node}", node_remove},
    {"POST", "SpNodeSetVoting/{node}", node_set_voting},
    {"GET", "SpNodeCheckStop/{node}", node_check_stop},
    {"GET", "MaintenanceList", maintenance_list},
    {"POST", "MaintenanceSet", maintenance_set},
    {"POST", "MaintenanceComplete", maintenance_complete},
    {"POST", "SpFeatureLevelRaise", feature_level_raise},
    {"GET", "DisksList", disks_list},
    {"GET", "ServerDisksList/{server}", server_disks_list},
    {"GET", "DiskDescribe/{disk}", disk_describe},
    {"POST", "DiskSetDescription/{disk}", disk_set_description},
    {"POST", "DiskForget/{disk}", disk_forget},
    {"POST", "DiskEject/{disk}", disk_eject},
    {"POST", "SpDiskRetest/{disk}", disk_retest},
    {"POST", "DiskScrubStart/{disk}", disk_scrub_start},
    {"POST", "DiskScrubPause/{disk}", disk_scrub_pause},
    {"POST", "DiskScrubContinue/{disk}", disk_scrub_continue},
    {"GET", "DiskLosses/{disk}", disk_losses},
    {"POST", "DiskIgnore/{disk}", disk_ignore},
    {"POST", "VolumeAbandonDisk/{volume}", volume_abandon_disk},
    {"GET", "PlacementGroupsList", placement_groups_list},
    {"GET", "PlacementGroupDescribe/{group}", placement_group_describe},
    {"POST", "PlacementGroupUpdate/{group}", placement_group_update},
    {"POST", "PlacementGroupDelete/{group}", placement_group_delete},
    {"GET", "VolumeTemplatesList", templates_list},
    {"GET", "VolumeTemplatesStatus", templates_status},
    {"GET", "VolumeTemplateDescribe/{template}", template_describe},
    {"POST", "VolumeTemplateCreate", template_create},
    {"POST", "VolumeTemplateUpdate/{template}", template_update},
    {"POST", "VolumeTemplateDelete/{template}", template_delete},
    {"POST", "SpTemplateErasure/{template}", template_erasure},
    {"GET", "VolumesList", volumes_list},
    {"GET", "Volume/{volume}", volume_list_one},
    {"GET", "VolumeDescribe/{volume}", volume_describe},
    {"GET", "VolumeGetInfo/{volume}", volume_get_info},
    {"GET", "VolumesGetStatus", volumes_get_status},
    {"GET", "VolumesGetStatusQuick", volumes_get_status_quick},
    {"GET", "VolumeListSnapshots/{volume}", volume_list_snapshots},
    {"GET", "VolumesSpace", volumes_space},
    {"GET", "SnapshotsSpace", snapshots_space},
    {"GET", "SpSpaceTotal", space_total},
    {"GET", "SnapshotsList", snapshots_list},
    {"GET", "Snapshot/{snapshot}", snapshot_list_one},
    {"GET", "SnapshotDescribe/{snapshot}", snapshot_describe},
    {"GET", "SnapshotGetInfo/{snapshot}", snapshot_get_info},
    {"POST", "VolumeSnapshot/{volume}", volume_snapshot},
    {"POST", "VolumeFreeze/{volume}", volume_freeze},
    {"POST", "VolumesGroupSnapshot", volumes_group_snapshot},
    {"POST", "SnapshotUpdate/{snapshot}", snapshot_update},
    {"POST", "SnapshotDelete/{snapshot}", snapshot_delete},
    {"POST", "SnapshotDeleteById/{id}", snapshot_delete_by_id},
    {"POST", "VolumeRevert/{volume}", volume_revert},
    {"POST", "VolumeCreate", volume_create},
    {"POST", "VolumeUpdate/{volume}", volume_update},
    {"POST", "VolumeDelete/{volume}", volume_delete},
    {"GET", "SpVolumesDeleted", volumes_deleted},
    {"POST", "SpVolumeUndelete/{volume}", volume_undelete},
    {"POST", "SpPurge", volumes_purge},
    {"POST", "SpSnapshotRedate", snapshot_redate},
    {"POST", "VolumeRebase/{volume}", volume_rebase},
    {"GET", "SpVolumesMoving", volumes_moving},
    {"POST", "SpVolumeMove/{volume}", volume_move},
    {"POST", "SpVolumeMoveCancel/{volume}", volume_move_cancel},
    {"POST", "DiskSoftEject/{disk}", disk_soft_eject},
    {"POST", "DiskSoftEjectPause/{disk}", disk_soft_eject_pause},
    {"POST", "DiskSoftEjectCancel/{disk}", disk_soft_eject_cancel},
    {"GET", "SpDisksDraining", disks_draining},
    {"GET", "SpBalancePlan", balance_plan},
    {"POST", "SpBalanceApply", balance_apply},
    {"POST", "SpBalanceCancel", balance_cancel},
    {"GET", "SpBalanceStatus", balance_status},
    {"GET", "VolumeBalancerStatus", balancer_status},
    {"POST", "VolumeBalancerStatus", balancer_command},
    {"GET", "VolumeBalancerVolumesStatus", balancer_volumes},
    {"GET", "VolumeBalancerDisksList", balancer_disks},
    {"GET", "VolumeBalancerVolumeDisks/{volume}", balancer_volume_disks},
    {"GET", "VolumeBalancerSnapshotDisks/{snapshot}", balancer_snapshot_disks},
    {"GET", "VolumeBalancerVolumeDiskSets/{volume}", balancer_volume_sets},
    {"GET", "VolumeBalancerSnapshotDiskSets/{snapshot}", balancer_snapshot_sets},
    {"GET", "VolumeRelocatorStatus", relocator_status},
    {"GET", "VolumeRelocatorDisksList", relocator_disks},
    {"GET", "VolumeRelocatorVolumeDisks/{volume}", relocator_volume_disks},
    {"GET", "VolumeRelocatorSnapshotDisks/{snapshot}", relocator_snapshot_disks},
    {"GET", "ClientsConfigDump", clients_config_dump},
    {"GET", "ClientConfigWait/{client}", client_config_wait},
    {"GET", "AttachmentsList", attachments_list},
    {"GET", "SpAttachmentsList", attachments_detailed},
    {"POST", "VolumesReassign", volumes_reassign},
    {"POST", "VolumesReassignWait", volumes_reassign_wait},
    {"GET", "VolumesAndSnapshotsList", volumes_and_snapshots_list},
    {"GET", "ServerDiskDescribe/{server}/{disk}", server_disk_describe},
    {"POST", "VolumeAcquire/{volume}", volume_acquire},
    {"POST", "SnapshotRebase/{snapshot}", snapshot_rebase},
    {"GET", "VagList/{vag}", vag_list},
    {"POST", "VagUpdate", vag_update},
    {"POST", "VolumeUpdateVag/{volume}", volume_update_vag},
    {"POST", "SnapshotUpdateVag/{snapshot}", snapshot_update_vag},
    {"POST", "DiskRetrim/{disk}", disk_retrim},
    {"GET", "AllPeersActiveRequests", all_active_requests},
    {"GET", "ClientActiveRequests/{client}", client_active_requests},
    {"GET", "DiskActiveRequests/{disk}", disk_active_requests},
    {"GET", "SpTargetGroups", target_groups},
    {"POST", "SpTargetGroupAdd", target_group_add},
    {"POST", "SpTargetGroupDelete/{group}", target_group_delete},
    {"GET", "SpTargetPortals", target_portals},
    {"POST", "SpTargetPortalAdd", target_portal_add},
    {"POST", "SpTargetPortalDelete", target_portal_delete},
    {"GET", "SpTargetHosts", target_hosts},
    {"POST", "SpTargetHostAdd", target_host_add},
    {"POST", "SpTargetHostUpdate", target_host_update},
    {"POST", "SpTargetHostDelete", target_host_delete},
    {"GET", "SpTargetExports", target_exports},
    {"POST", "SpTargetExport", target_export},
    {"POST", "SpTargetUnexport", target_unexport},
    {"POST", "SpTargetMove/{volume}", target_move},
    {"GET", "SpTargetBalance", target_balance_plan},
    {"POST", "SpTargetBalance", target_balance},
    {"GET", "SpTargetSessions", target_sessions},
    {"GET", "SpTargetBaseName", target_base_name},
    {"POST", "SpTargetBaseName", target_base_name_set},
    {"GET", "iSCSIConfig", iscsi_config},
    {"POST", "iSCSIConfig", iscsi_config_change},
    {"GET", "iSCSISessionsInfo", iscsi_sessions},
    {"GET", "iSCSInterfacesInfo", iscsi_interfaces},
    {"GET", "LocationsList", locations_list},
    {"POST", "LocationAdd", location_add},
    {"POST", "LocationRemove", location_remove},
    {"POST", "LocationUpdate", location_update},
    {"POST", "LocationRename", location_rename},
    {"GET", "ClustersList", clusters_list},
    {"POST", "ClusterAdd", cluster_add},
    {"POST", "ClusterRemove", cluster_remove},
    {"POST", "ClusterRename", cluster_rename},
    {"GET", "RemoteBridgesList", remote_bridges_list},
    {"POST", "RemoteBridgeAdd", remote_bridge_add},
    {"POST", "RemoteBridgeRemove", remote_bridge_remove},
    {"POST", "VolumeBackup", volume_backup},
    {"POST", "VolumesGroupBackup", volumes_group_backup},
    {"POST", "SnapshotExport", snapshot_export},
    {"POST", "SnapshotUnexport", snapshot_unexport},
    {"GET", "ExportsList", exports_list},
    {"GET", "SnapshotsRemoteList", snapshots_remote_list},
    {"POST", "SnapshotFromRemote", snapshot_from_remote},
    {"POST", "VolumeFromRemote", volume_from_remote},
    {"POST", "SnapshotsRemoteUnexport", snapshots_remote_unexport},
    {"GET", "VolumeExportsList", volume_exports_list},
    {"GET", "VolumesRemoteList", volumes_remote_list},
    {"POST", "VolumeExport/{volume}", refuse_shared_volumes},
    {"POST", "VolumeMoveToRemote/{volume}", refuse_shared_volumes},
    {"POST", "SnapshotMoveToRemote/{snapshot}", refuse_shared_volumes},
    {"GET", "SpSitesSpace", sites_space},
    {"GET", "SpSharesList", shares_list},
    {"GET", "SpShareDescribe/{share}", share_describe},
    {"POST", "SpShareCreate", share_create},
    {"POST", "SpShareUpdate/{share}", share_update},
    {"POST", "SpShareMove/{share}", share_move},
    {"POST", "SpShareDelete/{share}", share_delete},
    {"GET", "SpLayout", layout, true},
    {"GET", "SpVolumesPage", volumes_page},
    {"GET", "SpVolumeOverview/{volume}", volume_overview},
    {"GET", "SpCare", care_overview},
    {"GET", "SpCarePoints", care_points},
    {"POST", "SpPointHold", point_hold},
    {"GET", "SpSeries", series, true},
    {"GET", "KV", buckets_list},
    {"GET", "KV/List/{bucket}", bucket_list},
    {"GET", "KV/Get/{bucket}/{key...}", bucket_get},
    {"POST", "KV/Create/{bucket}", bucket_create},
    {"POST", "KV/Delete/{bucket}", bucket_delete},
    {"POST", "KV/Set/{bucket}", bucket_set},
};

// Whether `path` has the form of `pattern`; what {names} stand for goes to `arguments`.
bool matches(std::string_view pattern, std::string_view path, std::vector<std::string>& arguments) {
  arguments.clear();
  while (true) {
    const size_t pattern_end = std::min(pattern.find('/'), pattern.size());
    const std::string_view part = pattern.substr(0, pattern_end);
    if (part.ends_with("...}")) {
      arguments.emplace_back(path);
      return !path.empty();
    }
    const size_t path_end = std::min(path.find('/'), path.size());
    const std::string_view given = path.substr(0, path_end);
    if (part.starts_with('{')) {
      if (given.empty()) return false;
      arguments.emplace_back(given);
    } else if (part != given) {
      return false;
    }
    const bool pattern_over = pattern_end == pattern.size(), path_over = path_end == path.size();
    if (pattern_over || path_over) return pattern_over && path_over;
    pattern.remove_prefix(pattern_end + 1);
    path.remove_prefix(path_end + 1);
  }
}

class ApiOverMember : public Api {
 public:
  ApiOverMember(io::Host& host, member::Member& member, ApiOptions options)
      : core_(std::make_shared<Core>(host, member, std::move(options))),
        expiry_(core_),
        emptier_(core_) {}
  ~ApiOverMember() override {
    core_->closed = true;
    core_->drop_waits();
    core_->changes.clear();
    core_->fetches.clear();
    core_->options.usage.reset();
  }
  void handle(Request request, Callback<void(Response)> done) override {
    auto waiting = std::make_unique<std::pair<Request, Callback<void(Response)>>>(
        std::move(request), std::move(done));
    core_->host.reactor.post([core = core_, waiting = std::move(waiting)]() mutable {
      if (!core->closed)
        CallRunner::run(core, std::move(waiting->first), std::move(waiting->second));
    });
  }
  void map_changed() override {
    core_->look_at_waits();
    if (core_->options.usage) core_->options.usage->map_changed();
    expiry_.map_changed();
    emptier_.map_changed();
  }
  void move_waits(VolumeId volume, const std::string& why) override {
    if (why.empty())
      core_->moves_waiting.erase(volume);
    else
      core_->moves_waiting[volume] = why;
  }
  std::string open_work() const override {
    if (core_->in_flight == 0 && core_->waits.empty() && core_->changes.empty()) return "";
    return fmt::format("{} requests, of which {} wait for the map, and {} changes in turn",
                       core_->in_flight, core_->waits.size(), core_->changes.size());
  }

 private:
  std::shared_ptr<Core> core_;
  Expiry expiry_;
  Emptier emptier_;
};

}  // namespace

std::span<const Call> calls() { return table; }

std::unique_ptr<Api> Api::make(io::Host& host, member::Member& member, ApiOptions options) {
  return std::make_unique<ApiOverMember>(host, member, std::move(options));
}

void CallRunner::run(const std::shared_ptr<Core>& core, Request request,
                     Callback<void(Response)> done) {
  const Access& access = core->options.access;
  if (request.by_default)
    request.careful = access.careful_by_default.value_or(has_careful_past(core->member.map()));
  const bool crowded = core->in_flight >= limits::api_requests_in_flight_max;
  const auto context = std::make_shared<Context>(core, std::move(request), std::move(done));
  const Request& asked = context->request_;
  const bool admitted = access.gate ? access.gate->which(asked.token) != Gate::Token::wrong
                                    : same_secret(asked.token, core->options.token);
  if (!admitted) return context->fail(names::not_authorised, no_valid_token);
  if (crowded)
    return context->fail(names::busy, fmt::format("{} requests are in progress: try again",
                                                  limits::api_requests_in_flight_max));
  std::string_view path = asked.path;
  if (!path.starts_with(path_prefix))
    return context->fail(names::no_such_call, fmt::format("calls are found under {}", path_prefix));
  path.remove_prefix(path_prefix.size());
  const Prefixes prefixes(path);

  const Call* found = nullptr;
  bool other_method = false;
  for (const Call& call : calls()) {
    if (!matches(call.path, path, context->arguments_)) continue;
    if (call.method == asked.method) {
      found = &call;
      break;
    }
    other_method = true;
  }
  if (found == nullptr && other_method)
    return context->fail(names::wrong_method,
                         fmt::format("{} is not called with {}", path, asked.method.substr(0, 16)));
  if (found == nullptr)
    return context->fail(
        names::no_such_call,
        fmt::format("there is no call {}: sp-api(7) lists them", path.substr(0, 200)));

  context->from_anyone_ = found->without_quorum;
  if (!found->without_quorum && !context->active()) {
    const map::Map& map = context->map();
    const auto& active = map.cluster.active_mgmt;
    if (active && *active != core->options.self) {
      const auto service = map.services.find(*active);
      return context->fail(*error_kind(names::not_active),
                           fmt::format("management is active on node {}", active->node),
                           service == map.services.end() ? "" : service->second.address);
    }
    return context->fail(
        names::no_quorum,
        "this management service has no lease: the beacons have no quorum, or cannot be reached");
  }
  if (const Status ours = prefixes.check_cluster(context->map()); !ours.ok())
    return context->fail(ours.error());
  context->of_all_clusters_ = prefixes.all_clusters;
  context->is_audited_ = asked.method == "POST";
  if (!asked.json.empty()) {
    auto json = parse_json(asked.json);
    if (!json.ok()) return context->fail(json.error());
    context->json_ = std::move(json).value();
  }
  found->run(context);
}

}  // namespace sp::api

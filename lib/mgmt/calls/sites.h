// Calls about other sites (backup/volumecare/site_config.h). A location is a site, and has one
// cluster.
#pragma once
#include "backup/volumecare/site_config.h"
#include "mgmt/calls.h"

namespace sp::api {

// calls/locations.cc
Result<Sites> sites_in(const map::Map& map);
Result<Site> site_named(const map::Map& map, const std::string& name);
// Sets keys of a bucket, which is made where it is not. `then` runs when that is agreed.
void set_in_bucket(const ContextPtr& context, const map::SetBucket& set,
                   std::function<void()> then);
void locations_list(const ContextPtr& context);
void location_add(const ContextPtr& context);
void location_remove(const ContextPtr& context);
void location_update(const ContextPtr& context);
void location_rename(const ContextPtr& context);
void clusters_list(const ContextPtr& context);
void cluster_add(const ContextPtr& context);
void cluster_remove(const ContextPtr& context);
void cluster_rename(const ContextPtr& context);
void remote_bridges_list(const ContextPtr& context);
void remote_bridge_add(const ContextPtr& context);
void remote_bridge_remove(const ContextPtr& context);

// calls/backups.cc
void volume_backup(const ContextPtr& context);
void volumes_group_backup(const ContextPtr& context);
void snapshot_export(const ContextPtr& context);
void snapshot_unexport(const ContextPtr& context);
void exports_list(const ContextPtr& context);
void volume_exports_list(const ContextPtr& context);
void volumes_remote_list(const ContextPtr& context);
void refuse_shared_volumes(const ContextPtr& context);
void sites_space(const ContextPtr& context);

// calls/remote.cc
void snapshots_remote_list(const ContextPtr& context);
void snapshot_from_remote(const ContextPtr& context);
void volume_from_remote(const ContextPtr& context);
void snapshots_remote_unexport(const ContextPtr& context);

}  // namespace sp::api

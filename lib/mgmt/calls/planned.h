// Calls about planned work: nodes that are stopped for a while, disks that are emptied, disks that
// are balanced. Rows of the table in calls.cc.
#pragma once
#include <vector>

#include "cluster/map/balance.h"
#include "mgmt/calls.h"

namespace sp::api {

// calls/maintenance.cc
void node_check_stop(const ContextPtr& context);
void maintenance_list(const ContextPtr& context);
void maintenance_set(const ContextPtr& context);
void maintenance_complete(const ContextPtr& context);
// calls/drain.cc
void disk_soft_eject(const ContextPtr& context);
void disk_soft_eject_pause(const ContextPtr& context);
void disk_soft_eject_cancel(const ContextPtr& context);
void disks_draining(const ContextPtr& context);
// calls/balance.cc
void balancer_status(const ContextPtr& context);
void balancer_command(const ContextPtr& context);
void balancer_volumes(const ContextPtr& context);
void balancer_disks(const ContextPtr& context);
void balancer_volume_disks(const ContextPtr& context);
void balancer_snapshot_disks(const ContextPtr& context);
void balancer_volume_sets(const ContextPtr& context);
void balancer_snapshot_sets(const ContextPtr& context);
void relocator_status(const ContextPtr& context);
void relocator_disks(const ContextPtr& context);
void relocator_volume_disks(const ContextPtr& context);
void relocator_snapshot_disks(const ContextPtr& context);
void balance_plan(const ContextPtr& context);
void balance_apply(const ContextPtr& context);
void balance_cancel(const ContextPtr& context);
void balance_status(const ContextPtr& context);

// As the servers have reported it; zeros: not known.
map::DiskFill fill_of(const std::vector<member::ServiceReport>& reports, DiskId disk);

}  // namespace sp::api

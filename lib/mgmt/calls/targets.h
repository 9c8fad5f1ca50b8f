// Calls about volumes for hosts that speak NVMe/TCP or iSCSI (map/target.h). Rows of the table in
// calls.cc. No answer has a secret in it.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// calls/target_lists.cc
void target_groups(const ContextPtr& context);
void target_portals(const ContextPtr& context);
void target_hosts(const ContextPtr& context);
void target_exports(const ContextPtr& context);
void target_sessions(const ContextPtr& context);
void target_base_name(const ContextPtr& context);
// calls/target_portals.cc
void target_base_name_set(const ContextPtr& context);
void target_group_add(const ContextPtr& context);
void target_group_delete(const ContextPtr& context);
void target_portal_add(const ContextPtr& context);
void target_portal_delete(const ContextPtr& context);
void target_host_add(const ContextPtr& context);
void target_host_update(const ContextPtr& context);
void target_host_delete(const ContextPtr& context);
// calls/target_exports.cc
void target_export(const ContextPtr& context);
void target_unexport(const ContextPtr& context);
void target_move(const ContextPtr& context);
void target_balance_plan(const ContextPtr& context);
void target_balance(const ContextPtr& context);
// calls/iscsi.cc: the same rows, as drivers of clouds know them.
void iscsi_config(const ContextPtr& context);
void iscsi_sessions(const ContextPtr& context);
void iscsi_interfaces(const ContextPtr& context);
// calls/iscsi_changes.cc
void iscsi_config_change(const ContextPtr& context);

}  // namespace sp::api

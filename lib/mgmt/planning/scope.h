// What exists for a confined caller (caller.h). Everything exists for any other caller. Pure.
#pragma once
#include <string>

#include "cluster/map/map.h"
#include "mgmt/planning/caller.h"

namespace sp::mgmt {

// Null if the caller has no tenant. For a tenant that was deleted meanwhile, an empty row.
const map::Tenant* tenant_of(const map::Map& map, const Caller& caller);

// Whether the volume or snapshot is of the caller's tenant, or is in the list of its token.
bool is_given_to(const map::Map& map, const Caller& caller, VolumeId volume);
// That, or it is attached to the node of a host. The caller sees its attachments and exports.
bool is_held_by(const map::Map& map, const Caller& caller, VolumeId volume);
// The same for the volume of the export with this key (map/remote_export.h).
bool holds_export(const map::Map& map, const Caller& caller, VolumeId key);
// That, or it is an image of the caller's tenant.
bool is_seen_by(const map::Map& map, const Caller& caller, VolumeId volume);

bool sees_template(const map::Map& map, const Caller& caller, const std::string& name);
bool sees_target_host(const map::Map& map, const Caller& caller, const map::TargetHost& host);
bool may_attach_at(const map::Map& map, const Caller& caller, ClientId client);
bool may_set_limits(const map::Map& map, const Caller& caller);
bool may_call(const map::Map& map, const Caller& caller, const CallRule& rule);

}  // namespace sp::mgmt

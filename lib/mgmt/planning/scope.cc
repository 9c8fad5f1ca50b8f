#include "mgmt/planning/scope.h"

#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/global_id.h"
#include "cluster/map/owner.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/workers.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

bool is_at_own_node(const map::Map& map, const Caller& host, ClientId client) {
  if (host.home == 0) return map.service_of(client).node == host.node;
  const map::SystemClient guest = map::system_client(map, client);
  return guest.home == host.home && guest.client == host.node;
}

}  // namespace

const map::Tenant* tenant_of(const map::Map& map, const Caller& caller) {
  static const map::Tenant deleted;
  if (caller.tenant.empty()) return nullptr;
  const auto found = map.tenants.find(caller.tenant);
  return found == map.tenants.end() ? &deleted : &found->second;
}

bool is_given_to(const map::Map& map, const Caller& caller, VolumeId volume) {
  if (!caller.is_confined()) return true;
  const auto row = map.volumes.find(volume);
  if (row == map.volumes.end()) return false;
  if (!caller.tenant.empty() && row->second.tenant == caller.tenant)
    return !map::is_work_volume(row->second);
  if (caller.home != 0) {
    const auto listed = caller.volumes.find(map::global_id_text(map, volume));
    return listed != caller.volumes.end() &&
           listed->second == map::owner_text(map::owner_named(map, row->second.tenant));
  }
  const auto token = map.tokens.find(caller.token_id);
  return token != map.tokens.end() && std::ranges::binary_search(token->second.volumes, volume);
}

bool is_held_by(const map::Map& map, const Caller& caller, VolumeId volume) {
  if (is_given_to(map, caller, volume)) return true;
  if (caller.role != Role::host) return false;
  for (auto at = map.attachments.lower_bound({volume, 0});
       at != map.attachments.end() && at->first.first == volume; ++at) {
    if (is_at_own_node(map, caller, at->second.client)) return true;
  }
  return false;
}

bool holds_export(const map::Map& map, const Caller& caller, VolumeId key) {
  const auto remote = map.remote_exports.find(key);
  if (remote == map.remote_exports.end()) return is_held_by(map, caller, key);
  if (remote->second.serial != 0) return is_held_by(map, caller, remote->second.serial);
  return !caller.is_confined() ||
         (!caller.tenant.empty() && remote->second.tenant == caller.tenant);
}

bool is_seen_by(const map::Map& map, const Caller& caller, VolumeId volume) {
  if (is_held_by(map, caller, volume)) return true;
  const map::Tenant* const tenant = tenant_of(map, caller);
  if (tenant == nullptr || !std::ranges::binary_search(tenant->images, volume)) return false;
  const auto image = map.volumes.find(volume);
  return image != map.volumes.end() && image->second.tenant.empty() &&
         !map::is_in_trash(map, volume);
}

bool sees_template(const map::Map& map, const Caller& caller, const std::string& name) {
  const map::Tenant* const tenant = tenant_of(map, caller);
  return tenant == nullptr || map::may_use_template(*tenant, name);
}

bool sees_target_host(const map::Map& map, const Caller& caller, const map::TargetHost& host) {
  const map::Tenant* const tenant = tenant_of(map, caller);
  return tenant == nullptr || std::ranges::count(tenant->hosts, host.number) > 0;
}

bool may_attach_at(const map::Map& map, const Caller& caller, ClientId client) {
  if (caller.role == Role::host) return is_at_own_node(map, caller, client);
  const NodeId node = map.service_of(client).node;
  const auto guest = map.client_hosts.find(client);
  if (guest != map.client_hosts.end() && guest->second.home != 0 &&
      guest->second.home == caller.asker)
    return true;
  const map::Tenant* const tenant = tenant_of(map, caller);
  if (tenant == nullptr || tenant_of_worker(map, client) == caller.tenant) return true;
  return tenant->uses_all_nodes || std::ranges::count(tenant->nodes, node) > 0;
}

bool may_set_limits(const map::Map& map, const Caller& caller) {
  const map::Tenant* const tenant = tenant_of(map, caller);
  return caller.role >= Role::volumes && (tenant == nullptr || tenant->may_set_limits);
}

bool may_call(const map::Map& map, const Caller& caller, const CallRule& rule) {
  if (!rule.least_role) return false;
  if (caller.role == Role::host)
    return rule.scope == Scope::tenants_and_hosts || rule.scope == Scope::platforms;
  if (caller.role < *rule.least_role) return false;
  const map::Tenant* const tenant = tenant_of(map, caller);
  if (tenant == nullptr) return true;
  if (rule.scope == Scope::platforms)
    return tenant->uses_all_nodes || !tenant->nodes.empty() ||
           workers_max(map, caller.tenant).has_value();
  return rule.scope != Scope::cluster;
}

}  // namespace sp::mgmt

// Calls about sealed secrets of hosts (sp-host-secrets(7)). No answer contains a secret.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/security.h"
#include "cluster/map/host_secrets.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/sealing.h"

namespace sp::mgmt {

namespace {

Reply show_secrets(Context& context) {
  const map::Map& map = context.map();
  const map::SealingProgress progress = map::sealing_progress(map);
  Json json;
  json.begin_object().put_boolean("required", progress.is_required);
  json.put_boolean("done", progress.is_done()).put_number("hosts", map.host_secrets.size());
  json.put_number("hostsInClear", progress.hosts_in_clear);
  json.put_numbers("nodesToWipe", progress.nodes_to_wipe);
  std::vector<NodeId> readers, locked;
  for (const auto& [id, node] : map.nodes)
    if (!progress.is_required || wire::needs_secrets(map, id))
      (hosts_locked_for(map, id).empty() ? readers : locked).push_back(id);
  json.put_numbers("readers", readers).put_numbers("nodesLocked", locked);
  const auto recovery = crypto::PublicKey::parse(map.cluster.recovery_key);
  const auto is_recoverable = [&recovery](const auto& key) {
    return recovery && key.second.holders.contains(recovery->fingerprint());
  };
  json.put_boolean("recoveryKey",
                   progress.is_required && std::ranges::all_of(map.secret_keys, is_recoverable));
  json.put("key", progress.is_required ? map::sealing_of(map)->key : "");
  return json.put_number("keys", map.secret_keys.size()).end_object().take();
}

// Sealing must not shut out a host that logs in today.
Status check_ready_for_sealing(Context& context, const map::SecretKey& key) {
  const map::Map& map = context.map();
  for (const auto& [id, service] : map.services) {
    if (!service.up || (id.kind != ServiceKind::mgmt && !map::protocol_of(service))) continue;
    if (wire::enrolled_keys(map, id.node).empty() || !map.node_keys.at(id.node).keyless.empty())
      return Error(Code::refused,
                   fmt::format("node {} could not open sealed secrets, because its services have "
                               "no node key; 'sp-security' says what is missing",
                               id.node));
  }
  map::Map trial;
  trial.secret_keys[key.id] = key;
  const auto opened = wire::open_keys(trial, context.core().options.access.node_keys.get());
  if (opened.ok() && !opened->empty()) return {};
  return Error(Code::refused, "this management service cannot read the key of its node" +
                                  (opened.ok() ? "" : ": " + opened.error().message()));
}

Reply require_sealed_secrets(Context& context) {
  SP_CO_CHECK(check_no_members(context));
  SP_AWAIT_DONE(context.take_turn());
  if (map::sealing_of(context.map()) != nullptr) co_return context.ok();
  const map::PutSecretKey command = new_secret_key(context.map(), context.host().random);
  SP_CO_CHECK(check_ready_for_sealing(context, command.row));
  SP_AWAIT_RETURN(context.commit(command));
}

Reply list_secret_keys(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_object().key("keys").begin_object();
  for (const auto& [id, key] : map.secret_keys) {
    json.key(id).begin_object();
    for (const auto& [fingerprint, sealed] : key.holders) json.put(fingerprint, sealed);
    json.end_object();
  }
  json.end_object().key("serviceKeys").begin_array();
  for (const auto& [fingerprint, key] : wire::enrolled_keys(map, context.self().node))
    json.text(key.text());
  return json.end_array().end_object().take();
}

// The service opens the key itself, so that nothing wrong gets into the map.
Reply recover_secret_key(Context& context, SpSecretKeyRecover request) {
  const map::Map& map = context.map();
  const std::string& id = request.key;
  if (!map.secret_keys.contains(id))
    return Error(Code::not_found, "the secrets of hosts have no such key");
  map::Map given;
  for (const auto& [fingerprint, sealed] : request.holders.received.members())
    if (sealed.text() != nullptr) given.secret_keys[id].holders[fingerprint] = *sealed.text();
  const auto opened = wire::open_keys(given, context.core().options.access.node_keys.get());
  if (!opened.ok() || opened->empty())
    return Error(Code::invalid, "keyHolders has nothing that this management service can open");
  return context.commit(map::PutSecretKey{
      map::sealing_of(map)->revision,
      wire::share_key(opened->at(id), wire::secret_readers(map), context.host().random)});
}

}  // namespace

CallRows secret_calls() {
  return {
      {{"GET", "SpSecrets", "Show whether the secrets of hosts are sealed.", needs(Role::viewer)},
       show_secrets},
      {{"POST", "SpSecretsSeal", "Seal the present and future secrets of hosts.",
        needs(Role::admin)},
       require_sealed_secrets},
      {{"GET", "SpSecretKeys", "List the sealed keys of the secrets of hosts.", needs(Role::admin)},
       list_secret_keys},
      recover_secret_key};
}

}  // namespace sp::mgmt

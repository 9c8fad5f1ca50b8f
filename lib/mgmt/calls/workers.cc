// Calls about the workers of tenants (planning/workers.h). No private key passes through them.
#include "mgmt/planning/workers.h"

#include <fmt/format.h>

#include "api/calls/workers.h"
#include "mgmt/calls/node_key_calls.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/in_use.h"

namespace sp::mgmt {

namespace {

Result<WorkerName> requested_worker(const Context& context, const std::string& tenant,
                                    const std::string& name) {
  WorkerName worker{tenant.empty() ? context.caller().tenant : tenant, name};
  SP_CHECK(worker.check());
  if (workers_max(context.map(), worker.tenant)) return worker;
  return Error(Code::refused, fmt::format("tenant '{}' may have no workers; see 'sp-host "
                                          "kubernetes' in sp-host(8)",
                                          worker.tenant));
}

// 0 if there is none.
NodeId number_of_worker(const map::Map& map, const WorkerName& worker) {
  for (const map::ClientHost* const row : workers_of(map, worker.tenant))
    if (row->name == worker.host_name()) return row->id;
  return 0;
}

Status check_worker_quota(const map::Map& map, const std::string& tenant) {
  const uint64_t most = workers_max(map, tenant).value_or(0);
  if (workers_of(map, tenant).size() < most) return {};
  return Error(Code::no_space,
               fmt::format("tenant '{}' may have {} workers; 'sp-kv set sp-settings {} NUMBER' "
                           "allows more",
                           tenant, most, api::workers_key(tenant)));
}

Reply workers_list(Context& context) {
  const map::Map& map = context.map();
  const std::string& own = context.caller().tenant;
  std::map<ClientId, uint64_t> attached;
  for (const auto& [key, row] : map.attachments) ++attached[row.client];
  Json json;
  json.begin_array();
  for (const auto& [id, row] : map.client_hosts) {
    const std::string tenant = tenant_of_worker(map, id);
    const auto worker = WorkerName::parse(row.name);
    if (!worker || tenant.empty() || (!own.empty() && tenant != own)) continue;
    json.raw(encode(api::ListedWorker{.id = id,
                                      .name = worker->name,
                                      .tenant = tenant,
                                      .key = std::string(key_state(map.node_keys.at(id))),
                                      .is_up = is_up(map, id),
                                      .attached = attached[id]}));
  }
  return json.end_array().take();
}

// The state refuses a new key for a worker that is up.
Reply worker_join(Context& context, api::SpWorkerJoin request) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const WorkerName worker, requested_worker(context, request.tenant, request.name));
  SP_CO_CHECK(check_keys_of_nodes(context.map()));
  int64_t until_ms = ticket_end_ms(context, api::ticket_s_max);
  const NodeId known = number_of_worker(context.map(), worker);
  const map::NodeKey key = known == 0 ? map::NodeKey() : context.map().node_keys.at(known);
  if (known == 0) {
    SP_CO_CHECK(check_worker_quota(context.map(), worker.tenant));
    const map::AddHost add{0, worker.host_name(), request.public_key, until_ms};
    SP_AWAIT_CHECK(context.propose(add));
  } else if (key.key == request.public_key && key.invited_until_ms > context.time_ms()) {
    until_ms = key.invited_until_ms;
  } else {
    const map::InviteNode invite{known, request.public_key, std::nullopt, until_ms};
    SP_AWAIT_CHECK(context.propose(invite));
  }
  const NodeId id = number_of_worker(context.map(), worker);
  if (id == 0) co_return Error(Code::transient, "the worker was removed meanwhile; try again");
  co_return invitation_json(context.map(), id, worker.host_name(), until_ms);
}

Reply worker_remove(Context& context, api::SpWorkerRemove request) {
  SP_TRY(const WorkerName worker, requested_worker(context, request.tenant, request.name));
  const NodeId id = number_of_worker(context.map(), worker);
  if (id == 0)
    return Error(Code::not_found, fmt::format("worker '{}' does not exist", worker.name));
  return context.commit_and_confirm(map::RemoveHost{id, false});
}

}  // namespace

CallRows worker_calls() {
  return {{{"GET", "SpWorkersList", "List the hosts that are workers of tenants.",
            needs(Role::viewer, Scope::tenants)},
           workers_list},
          worker_join,
          worker_remove};
}

}  // namespace sp::mgmt

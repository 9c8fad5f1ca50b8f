// Calls about nodes: who belongs to the cluster and who votes, and the level of features that all
// of them support.
#include <fmt/format.h>

#include "api/calls/nodes.h"
#include "api/findings.h"
#include "api/released_errors.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/node_key_calls.h"
#include "mgmt/system/member_levels.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

std::string program_text(const map::Service& service) {
  const ServiceId id = service.id;
  if (map::protocol_of(service))
    return "target service " + map::target_text(client_of(id.node, id.instance));
  if (id.kind == ServiceKind::server) return fmt::format("sp-serve@{}", id.instance);
  if (id.kind == ServiceKind::mgmt) return "sp-mgmt";
  if (id.kind == ServiceKind::beacon) return "sp-beacon";
  if (id.instance == 1) return "sp-block";
  return fmt::format("client {} (sp-attach --socket, or a command that copies data)",
                     client_of(id.node, id.instance));
}

// The leading beacon knows only the lowest level of each node. Services say their versions.
std::string older_processes(const map::Map& map, const ServiceId& self) {
  const auto own = map.services.find(self);
  if (own == map.services.end()) return "";
  std::vector<std::string> others;
  for (const auto& [id, service] : map.services)
    if (service.up && service.version != own->second.version)
      others.push_back(
          fmt::format("{} on node {} has {}", program_text(service), id.node, service.version));
  if (others.empty())
    return fmt::format(
        ". All services that run have version {}: if that supports the level, "
        "restart sp-beacon on that node",
        own->second.version);
  return fmt::format(". This service has version {}, but {}", own->second.version,
                     some_of(others, 10));
}

Reply nodes_list(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_object();
  for (const auto& [id, node] : map.nodes) {
    json.key(std::to_string(id)).begin_object().put_number("id", id).put("name", node.name);
    json.put("address", node.address).put("faultSet", node.fault_set);
    json.put_boolean("voting", node.voting).put("status", node.up ? "up" : "down");
    const auto care = map.maintenance.find(id);
    const bool planned = care != map.maintenance.end();
    json.put_number("maintenanceUntil",
                    planned ? static_cast<uint64_t>(care->second.until_ms / 1000) : 0);
    json.put("maintenance", planned ? care->second.description : "");
    json.put("room", node.room).end_object();
  }
  for (const auto& [id, node] : map.removed_nodes) {
    json.key(std::to_string(id)).begin_object().put_number("id", id).put("name", node.name);
    json.put("address", node.address).put("faultSet", "");
    json.put_boolean("voting", false).put("status", "removed");
    json.put_number("maintenanceUntil", 0).put("maintenance", "").put("room", "").end_object();
  }
  json.end_object();
  return json.take();
}

Reply node_add(Context& context, SpNodeAdd request, Fields& faults) {
  map::AddNode add;
  add.node.id = request.id;
  add.node.name = request.name;
  add.node.address = request.address;
  add.node.fault_set = request.fault_set;
  add.node.room = request.room;
  add.node.voting = request.voting.value_or(true);
  if (auto address = io::Address::parse(add.node.address); !address.ok())
    faults.fault("address: " + address.error().message());
  SP_CHECK(faults.finish());
  return context.commit(add);
}

Reply existing_node(Context& context, SpNodeAdd request) {
  const auto found = context.map().nodes.find(request.id);
  if (found == context.map().nodes.end()) return nothing_exists;
  const map::Node& node = found->second;
  Differences differences;
  differences.add("name", node.name, request.name);
  differences.add("address", node.address, request.address);
  differences.add_if_given("faultSet", node.fault_set, request.fault_set);
  differences.add_if_given("room", node.room, request.room);
  differences.add("voting", fmt::to_string(node.voting),
                  fmt::to_string(request.voting.value_or(node.voting)));
  return differences.verdict(fmt::format("node {}", node.id), context.ok());
}

Reply node_remove(Context& context, SpNodeRemove request, Fields& faults) {
  SP_CO_TRY(const map::Node* node, node_named(context.map(), request.node));
  SP_CO_CHECK(faults.finish());
  // The state does not check this, because the released format of RemoveNode has no force. Only
  // sp-block counts: another service takes over the work of a mover or a target service.
  if (!request.force && map::uses_other_members(context.map(), client_of(node->id, 1)))
    co_return Error(Code::refused,
                    fmt::format("node {} may have volumes of other members attached; detach "
                                "them and wait 10 minutes, or use force",
                                node->id));
  SP_AWAIT(const uint64_t index, shut_out(context, node->id, map::RemoveNode{node->id}));
  SP_AWAIT_CHECK(context.confirm(index));
  co_return context.ok();
}

Reply server_forget(Context& context, SpServerForget request, Fields& faults) {
  SP_TRY(const map::Node* node, node_named(context.map(), request.node));
  SP_CHECK(faults.finish());
  return context.commit(
      map::ForgetServer{{ServiceKind::server, node->id, static_cast<uint8_t>(request.server)}});
}

Reply node_set_voting(Context& context, SpNodeSetVoting request, Fields& faults) {
  SP_TRY(const map::Node* node, node_named(context.map(), request.node));
  SP_CHECK(faults.finish());
  return context.commit(map::SetNodeVoting{node->id, request.voting});
}

Reply feature_level_raise(Context& context, SpFeatureLevelRaise request, Fields& faults) {
  const map::RaiseFeatureLevel command{request.level, !request.healing.value_or(true),
                                       !request.splitting.value_or(true)};
  SP_CO_CHECK(faults.finish());
  SP_AWAIT_CHECK(check_members_follow(context, request.level));
  SP_AWAIT(const Context::Proposed raised, context.try_propose(command));
  if (!raised.refusal) co_return context.ok();
  const Error& refusal = *raised.refusal;
  if (reason_of_released(refusal) != Reason::level_unsupported) co_return context.explain(refusal);
  const std::string text = refusal.message() + older_processes(context.map(), context.self());
  co_return context.explain(Error(refusal.code(), text).because(Reason::level_unsupported));
}

}  // namespace

CallRows node_calls() {
  return {{{"GET", "SpNodesList", "List the nodes, including removed nodes.", needs(Role::viewer)},
           nodes_list},
          Call(node_add).or_existing(existing_node),
          node_remove,
          server_forget,
          node_set_voting,
          feature_level_raise};
}

}  // namespace sp::mgmt

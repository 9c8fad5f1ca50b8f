// Calls about nodes: who belongs to the cluster and who votes, and the level of features that all
// of them support.
#include "mgmt/calls/nodes.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "api/findings.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/settings.h"
#include "platform/base/client_id.h"
#include "platform/base/units.h"

namespace sp::api {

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

}  // namespace

const map::Node* node_named(Context& context, const std::string& given) {
  const auto number = parse_number(given, limits::nodes_max);
  std::vector<const map::Node*> found;
  for (const auto& [id, node] : context.map().nodes)
    if (node.name == given || (number.ok() && *number == id)) found.push_back(&node);
  // Names of hosts have no case.
  if (found.empty())
    for (const auto& [id, node] : context.map().nodes)
      if (map::lower_case(node.name) == map::lower_case(given)) found.push_back(&node);
  std::vector<std::string> texts;
  for (const map::Node* const node : found)
    texts.push_back(fmt::format("node {} ('{}')", node->id, node->name));
  if (found.size() == 1) return found.front();
  if (found.empty())
    context.fail(names::does_not_exist,
                 fmt::format("node '{}' does not belong to the cluster", given.substr(0, 128)));
  else
    context.fail(names::refused,
                 fmt::format("'{}' fits {}: give a name, or a number with a 0 in front, that fits "
                             "only one",
                             given, some_of(texts)));
  return nullptr;
}

namespace {

void nodes_list(const ContextPtr& context) {
  const map::Map& map = context->map();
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
    json.put("maintenance", planned ? care->second.description : "").end_object();
  }
  for (const auto& [id, node] : map.removed_nodes) {
    json.key(std::to_string(id)).begin_object().put_number("id", id).put("name", node.name);
    json.put("address", node.address).put("faultSet", "");
    json.put_boolean("voting", false).put("status", "removed");
    json.put_number("maintenanceUntil", 0).put("maintenance", "").end_object();
  }
  json.end_object();
  context->reply(json.take());
}

void node_add(const ContextPtr& context) {
  Fields fields(context->json());
  for (const char* key : {"id", "name", "address"}) fields.require(key);
  map::AddNode add;
  add.node.id = static_cast<NodeId>(fields.number("id", 1, limits::nodes_max).value_or(0));
  add.node.name = fields.text("name").value_or("");
  add.node.address = fields.text("address").value_or("");
  add.node.fault_set = fields.text("faultSet").value_or("");
  add.node.voting = fields.boolean("voting").value_or(true);
  if (auto address = io::Address::parse(add.node.address); !address.ok())
    fields.fault("address: " + address.error().message());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(add, [context](uint64_t) { context->reply_ok(); });
}

void node_remove(const ContextPtr& context) {
  const map::Node* node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  Fields fields(context->json());
  const bool force = fields.boolean("force").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  // The state does not check this, because the released format of RemoveNode has no force. Only
  // sp-block counts: another service takes over the work of a mover or a target service.
  if (!force && map::uses_other_members(context->map(), client_of(node->id, 1)))
    return context->fail(names::refused,
                         fmt::format("node {} may have volumes of other members attached; detach "
                                     "them and wait 10 minutes, or use force",
                                     node->id));
  context->command_and_confirm(map::RemoveNode{node->id});
}

void node_set_voting(const ContextPtr& context) {
  const map::Node* node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  Fields fields(context->json());
  fields.require("voting");
  const bool voting = fields.boolean("voting").value_or(true);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(map::SetNodeVoting{node->id, voting},
                   [context](uint64_t) { context->reply_ok(); });
}

void feature_level_raise(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("level");
  const auto level = static_cast<uint32_t>(fields.number("level", 1, UINT32_MAX).value_or(0));
  const map::RaiseFeatureLevel command{level, !fields.boolean("healing").value_or(true),
                                       !fields.boolean("splitting").value_or(true)};
  if (const uint32_t needed = map::feature_level_of(command); needed > level)
    fields.fault(
        fmt::format("to keep healing or splitting off, raise the level to {} or higher", needed));
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto explain = [context](const Error& error) {
    if (error.message().find("supports levels up to") == std::string::npos) return false;
    context->fail_command(
        Error(error.code(), error.message() + older_processes(context->map(), context->self())));
    return true;
  };
  keep_careful_past(context, level, [context, command, explain] {
    context->command_or(
        command, [context](uint64_t) { context->reply_ok(); }, explain);
  });
}

}  // namespace

CallRows node_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpNodesList", nodes_list, "List the nodes, including removed nodes.",
       needs(Role::viewer)},
      {"POST", "SpNodeAdd", node_add, "Add a node to the cluster.", needs(Role::admin)},
      {"POST", "SpNodeRemove/{node}", node_remove, "Remove a node permanently.",
       needs(Role::admin)},
      {"POST", "SpNodeSetVoting/{node}", node_set_voting,
       "Set whether a node votes in elections and counts for the quorum.", needs(Role::admin)},
      {"POST", "SpFeatureLevelRaise", feature_level_raise,
       "Raise the feature level of the cluster.", needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api

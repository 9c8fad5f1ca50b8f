#include "mgmt/calls/arguments.h"

#include <fmt/format.h>

#include "api/findings.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/scope.h"
#include "platform/base/client_id.h"
#include "platform/base/text.h"
#include "platform/base/units.h"

namespace sp::mgmt {

Result<DiskId> disk_named(const map::Map& map, const std::string& given) {
  const auto id = parse_number(given, limits::disks_max - 1);
  if (!id.ok()) return Error(Code::invalid, "disk: " + id.error().message());
  if (map.disks.contains(static_cast<DiskId>(*id))) return static_cast<DiskId>(*id);
  return Error(Code::not_found, fmt::format("disk {} does not exist", *id));
}

Result<ClientId> client_named(const map::Map& map, const std::string& given) {
  const auto number = parse_number(given, servers_client - 1);
  if (!number.ok()) return Error(Code::invalid, "client: " + number.error().message());
  const auto client = static_cast<ClientId>(*number);
  if (map.services.contains(map.service_of(client))) return client;
  return Error(Code::not_found, fmt::format("client {} does not exist", client));
}

Result<const map::Node*> node_named(const map::Map& map, const std::string& given) {
  const auto number = parse_number(given, limits::nodes_max);
  std::vector<const map::Node*> found;
  for (const auto& [id, node] : map.nodes)
    if (node.name == given || (number.ok() && *number == id)) found.push_back(&node);
  // Names of hosts have no case.
  if (found.empty())
    for (const auto& [id, node] : map.nodes)
      if (lower_case(node.name) == lower_case(given)) found.push_back(&node);
  if (found.size() == 1) return found.front();
  if (found.empty())
    return Error(Code::not_found,
                 fmt::format("node '{}' does not belong to the cluster", given.substr(0, 128)));
  std::vector<std::string> texts;
  for (const map::Node* const node : found)
    texts.push_back(fmt::format("node {} ('{}')", node->id, node->name));
  return Error(
      Code::refused,
      fmt::format("'{}' fits {}: give a name, or a number with a 0 in front, that fits only one",
                  given, some_of(texts)));
}

Result<const map::Template*> template_named(const Context& context, const std::string& given) {
  const map::Map& map = context.map();
  const auto at = map.templates.find(given);
  if (at != map.templates.end() && sees_template(map, context.caller(), given)) return &at->second;
  return Error(Code::not_found, fmt::format("template '{}' does not exist", given.substr(0, 200)));
}

Status check_no_members(const Context& context) { return Fields(context.json()).finish(); }

Task<Result<Usage>> count_all_usage(Context& context) {
  SP_AWAIT_VALUE(Usage usage, context.count_usage());
  if (usage.missing.empty()) co_return std::move(usage);
  co_return Error(Code::transient, "not everything can be counted now: " + usage.missing);
}

}  // namespace sp::mgmt

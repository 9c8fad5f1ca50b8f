// Calls that change target groups, their portals, and the hosts that may come there.
#include <fmt/format.h>

#include "api/fields.h"
#include "api/target_words.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls.h"
#include "mgmt/target_steps.h"

namespace sp::api {

namespace {

void change_targets(const ContextPtr& context, Fields& fields, Steps steps) {
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  run_steps(context, std::move(steps), {},
            [context](const TargetReports&) { context->reply_ok(); });
}

Step step_of(const map::Command& command) {
  return {"", [command](Context&) { return decided(command); }};
}

std::string required_text(Fields& fields, std::string_view key) {
  fields.require(key);
  return fields.text(key).value_or("");
}

PortalWords portal_in(Fields& fields, const std::optional<std::string>& text) {
  if (!text) return {};
  const auto words = parse_portal(*text);
  if (!words.ok()) fields.fault(words.error().message());
  return words.ok() ? *words : PortalWords();
}

// Ports and services go by the protocol of the group. The state refuses one that is unknown.
Step portal_step(const std::string& group, const PortalWords& words, ServiceWords home,
                 bool fixed) {
  return {"", [=](Context& context) {
            const auto row = context.map().target_groups.find(group);
            const map::Protocol protocol = row == context.map().target_groups.end()
                                               ? map::Protocol::nvmf
                                               : row->second.protocol;
            const ClientId client =
                home.node == 0 ? 0 : map::target_client(protocol, home.node, home.instance);
            return decided(map::AddPortal{group, words.ip,
                                          words.port != 0 ? words.port : default_port(protocol),
                                          words.prefix, client, fixed});
          }};
}

// Without a port: the only one of that IP.
Decision decide_portal_deletion(const map::Map& map, const PortalWords& words) {
  if (words.port != 0) return decided(map::DeletePortal{map::address_text(words.ip, words.port)});
  std::vector<std::string> found;
  for (const auto& [address, portal] : map.portals)
    if (map::ip_of(address) == words.ip) found.push_back(address);
  if (found.size() <= 1) return decided(map::DeletePortal{found.empty() ? words.ip : found[0]});
  return Error(Code::invalid, fmt::format("name the port as well: {}", fmt::join(found, ", ")));
}

// A user without a secret would look as if the host had to prove itself.
Decision decide_host(const map::Map& map, map::PutTargetHost put) {
  const map::TargetHost* const known = put.create ? nullptr : find_host(map, put.name);
  if (known != nullptr) put.name = known->name;
  if (known == nullptr && !put.create) return decided(put);
  const auto row = known == nullptr ? map.host_secrets.end() : map.host_secrets.find(put.name);
  const map::HostSecret secrets = row == map.host_secrets.end() ? map::HostSecret() : row->second;
  const auto lacks_secret = [](const auto& user, const auto& secret, const std::string& old) {
    return !user.value_or("").empty() && secret.value_or(old).empty();
  };
  if (lacks_secret(put.user, put.secret, secrets.secret) ||
      lacks_secret(put.target_user, put.target_secret, secrets.target_secret))
    return Error(Code::invalid, "a user proves nothing without a secret; give both");
  return decided(put);
}

void put_host(const ContextPtr& context, bool create) {
  Fields fields(context->json());
  map::PutTargetHost put{required_text(fields, "name"), create};
  put.user = fields.text("user");
  put.secret = fields.text("secret");
  put.target_user = fields.text("targetUser");
  put.target_secret = fields.text("targetSecret");
  put.add_networks = fields.texts("addNetworks", map::networks_per_host_max);
  put.remove_networks = fields.texts("removeNetworks", map::networks_per_host_max);
  if (map::protocol_of_host(put.name) == map::Protocol::nvmf) {
    if (!put.user.value_or("").empty() || !put.target_user.value_or("").empty())
      fields.fault("NVMe has no users: a host proves itself by its name and its secret");
    for (const auto* secret : {&put.secret, &put.target_secret}) {
      const Status sound = secret->value_or("").empty() ? Status() : check_nvme_secret(**secret);
      if (!sound.ok()) fields.fault(sound.error().message());
    }
  }
  change_targets(context, fields,
                 {{{"", [put](Context& turn) { return decide_host(turn.map(), put); }}}});
}

void target_base_name_set(const ContextPtr& context) {
  Fields fields(context->json());
  change_targets(context, fields, {{step_of(map::NameTargets{required_text(fields, "name")})}});
}

void target_group_add(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string name = required_text(fields, "name");
  fields.require("protocol");
  const bool iscsi = fields.choice("protocol", {"nvmf", "iscsi"}) == "iscsi";
  Steps steps{
      {step_of(map::AddTargetGroup{name, iscsi ? map::Protocol::iscsi : map::Protocol::nvmf})},
      map::DeleteTargetGroup{name}};
  for (const std::string& address : fields.texts("addresses", map::portals_per_group_max))
    steps.list.push_back(portal_step(name, portal_in(fields, address), {}, false));
  change_targets(context, fields, std::move(steps));
}

void target_group_delete(const ContextPtr& context) {
  Fields fields(context->json());
  change_targets(context, fields, {{step_of(map::DeleteTargetGroup{context->argument(0)})}});
}

void target_portal_add(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string group = required_text(fields, "group");
  fields.require("address");
  const PortalWords words = portal_in(fields, fields.text("address"));
  const auto node = fields.number("node", 1, limits::nodes_max);
  const auto instance =
      fields.number("instance", 1, map::targets_per_node_max(map::Protocol::nvmf));
  if (instance && !fields.has("node")) fields.fault("instance needs node");
  const ServiceWords home{static_cast<NodeId>(node.value_or(0)),
                          static_cast<uint8_t>(instance.value_or(1))};
  const bool fixed = fields.boolean("fixed").value_or(false);
  change_targets(context, fields, {{portal_step(group, words, home, fixed)}});
}

void target_portal_delete(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("address");
  const PortalWords words = portal_in(fields, fields.text("address"));
  const auto decide = [words](Context& turn) { return decide_portal_deletion(turn.map(), words); };
  change_targets(context, fields, {{{"", decide}}});
}

void target_host_add(const ContextPtr& context) { put_host(context, true); }
void target_host_update(const ContextPtr& context) { put_host(context, false); }

void target_host_delete(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string name = required_text(fields, "name");
  const map::TargetHost* const host = find_host(context->map(), name);
  change_targets(context, fields,
                 {{step_of(map::DeleteTargetHost{host != nullptr ? host->name : name})}});
}

}  // namespace

CallRows target_portal_calls() {
  static constexpr Call rows[] = {
      {"POST", "SpTargetGroupAdd", target_group_add, "Create a target group.",
       needs(Role::operator_)},
      {"POST", "SpTargetGroupDelete/{group}", target_group_delete,
       "Delete a target group and its portals.", needs(Role::operator_)},
      {"POST", "SpTargetPortalAdd", target_portal_add, "Add a portal to a target group.",
       needs(Role::operator_)},
      {"POST", "SpTargetPortalDelete", target_portal_delete, "Delete a portal.",
       needs(Role::operator_)},
      {"POST", "SpTargetHostAdd", target_host_add, "Add a host.", needs(Role::operator_)},
      {"POST", "SpTargetHostUpdate", target_host_update, "Change a host.", needs(Role::operator_)},
      {"POST", "SpTargetHostDelete", target_host_delete, "Delete a host.", needs(Role::operator_)},
      {"POST", "SpTargetBaseName", target_base_name_set, "Set the base name.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api

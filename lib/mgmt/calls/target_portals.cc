// Calls that change target groups, their portals, and the hosts that may come there.
#include <fmt/format.h>

#include "api/calls/targets.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

Reply commit_target_step(Context& context, TargetStep step) {
  return commit_target_change(context, {.steps = {std::move(step)}});
}

// Ports and services go by the protocol of the group. The state refuses one that is unknown.
TargetStep portal_step(const std::string& group, const PortalWords& words, TargetPlace home,
                       bool fixed) {
  return {[=](Context& context) {
    const auto row = context.map().target_groups.find(group);
    const map::Protocol protocol =
        row == context.map().target_groups.end() ? map::Protocol::nvmf : row->second.protocol;
    const ClientId client =
        home.node == 0 ? 0 : map::target_client(protocol, home.node, home.instance);
    return decided(map::AddPortal{group, words.ip,
                                  words.port != 0 ? words.port : default_port(protocol),
                                  words.prefix, client, fixed});
  }};
}

// Without a port: the only one of that IP.
Result<std::string> portal_named(const map::Map& map, const PortalWords& words) {
  if (words.port != 0) return map::address_text(words.ip, words.port);
  std::vector<std::string> found;
  for (const auto& [address, portal] : map.portals)
    if (map::ip_of(address) == words.ip) found.push_back(address);
  if (found.size() <= 1) return found.empty() ? words.ip : found[0];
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

Reply put_host(Context& context, map::PutTargetHost put, bool create) {
  put.create = create;
  return commit_target_step(context,
                            {[put](Context& turn) { return decide_host(turn.map(), put); }});
}

Reply target_base_name_set(Context& context, SpTargetBaseName request) {
  return commit_target_step(context, step_of(map::NameTargets{request.name}));
}

Reply target_group_add(Context& context, SpTargetGroupAdd request) {
  const auto protocol = request.protocol == "iscsi" ? map::Protocol::iscsi : map::Protocol::nvmf;
  TargetChange change{.steps = {step_of(map::AddTargetGroup{request.name, protocol})},
                      .undo = map::DeleteTargetGroup{request.name}};
  for (const std::string& address : request.addresses) {
    SP_TRY(const PortalWords words, parse_portal(address));
    change.steps.push_back(portal_step(request.name, words, {}, false));
  }
  return commit_target_change(context, std::move(change));
}

Reply target_group_delete(Context& context) {
  SP_CHECK(check_no_members(context));
  return commit_target_step(context, step_of(map::DeleteTargetGroup{context.argument(0)}));
}

Reply target_portal_add(Context& context, SpTargetPortalAdd request) {
  SP_TRY(const PortalWords words, parse_portal(request.address));
  if (request.home.instance == 0) request.home.instance = 1;
  return commit_target_step(context,
                            portal_step(request.group, words, request.home, request.fixed));
}

Reply target_portal_delete(Context& context, SpTargetPortalDelete request) {
  SP_TRY(const PortalWords words, parse_portal(request.address));
  const auto decide = [words](Context& turn) -> Decision {
    SP_TRY(const std::string address, portal_named(turn.map(), words));
    if (const auto row = turn.map().portals.find(address); row != turn.map().portals.end())
      if (const std::string last = last_portal_text(turn.map(), row->second); !last.empty())
        turn.note(last);
    return decided(map::DeletePortal{address});
  };
  return commit_target_step(context, {decide});
}

Reply target_host_add(Context& context, SpTargetHostAdd request) {
  return put_host(context, request.host, true);
}

Reply target_host_update(Context& context, SpTargetHostUpdate request) {
  return put_host(context, request.host, false);
}

Reply target_host_delete(Context& context, SpTargetHostDelete request) {
  if (const auto* const host = find_host(context.map(), request.name)) request.name = host->name;
  return commit_target_step(context, step_of(map::DeleteTargetHost{request.name}));
}

}  // namespace

CallRows target_portal_calls() {
  return {{{"POST", "SpTargetGroupDelete/{group}", "Delete a target group and its portals.",
            needs(Role::operator_)},
           target_group_delete},
          target_group_add,
          target_portal_add,
          target_portal_delete,
          target_host_add,
          target_host_update,
          target_host_delete,
          target_base_name_set};
}

}  // namespace sp::mgmt

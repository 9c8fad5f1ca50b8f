// Calls that change target groups, their portals, and the hosts that may come there.
#include <fmt/format.h>

#include <set>

#include "api/calls/targets.h"
#include "cluster/map/network.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/sealing.h"
#include "mgmt/planning/target_views.h"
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

// A secret that is sealed again would count as a change.
map::PutTargetHost without_known_secrets(Context& context, map::PutTargetHost put) {
  const map::TargetHost* const known = find_host(context.map(), put.name);
  const auto drop_if_known = [&](std::optional<std::string>& secret, auto which) {
    if (known != nullptr && secret &&
        has_secret(context.map(), context.core().options.access.node_keys.get(), known->name,
                   *secret, which))
      secret.reset();
  };
  drop_if_known(put.secret, &map::HostSecret::secret);
  drop_if_known(put.target_secret, &map::HostSecret::target_secret);
  return put;
}

Reply put_host(Context& context, map::PutTargetHost put, bool create) {
  put.create = create;
  const auto decide = [put](Context& turn) {
    return decide_host(turn.map(), put.create ? put : without_known_secrets(turn, put));
  };
  return commit_target_step(context, {decide});
}

Reply existing_target_host(Context& context, SpTargetHostAdd request) {
  const map::TargetHost* const host = find_host(context.map(), request.host.name);
  if (host == nullptr) return nothing_exists;
  const map::PutTargetHost asked = without_known_secrets(context, request.host);
  std::set<std::string> networks;
  for (const std::string& text : asked.add_networks) {
    const auto network = map::Network::parse(text);
    networks.insert(network ? network->text() : text);
  }
  Differences differences;
  differences.add_if_given("networks", host->networks, fmt::to_string(fmt::join(networks, " ")));
  differences.add("user", host->user, asked.user.value_or(host->user));
  differences.add("targetUser", host->target_user, asked.target_user.value_or(host->target_user));
  if (asked.secret) differences.add_sentence("its secret is another one");
  if (asked.target_secret) differences.add_sentence("the secret of the target is another one");
  return differences.verdict(fmt::format("host '{}'", host->name), context.ok());
}

// Null if the group does not exist, or no portal has the address.
const map::Portal* portal_at(const map::Map& map, const std::string& group,
                             const PortalWords& words) {
  const auto row = map.target_groups.find(group);
  if (row == map.target_groups.end()) return nullptr;
  const uint16_t port = words.port != 0 ? words.port : default_port(row->second.protocol);
  const auto found = map.portals.find(map::address_text(words.ip, port));
  return found == map.portals.end() ? nullptr : &found->second;
}

void compare_portal(const map::Portal& portal, const std::string& group, const PortalWords& words,
                    Differences& differences) {
  differences.add("the group of " + portal.address, portal.group, group);
  if (words.prefix != 0)
    differences.add("the prefix of " + portal.address, std::to_string(portal.prefix),
                    std::to_string(words.prefix));
}

// The group may have got further portals since.
Reply existing_target_group(Context& context, SpTargetGroupAdd request) {
  const auto found = context.map().target_groups.find(request.name);
  if (found == context.map().target_groups.end()) return nothing_exists;
  Differences differences;
  differences.add("protocol", map::name_of(found->second.protocol), request.protocol);
  for (const std::string& address : request.addresses) {
    SP_TRY(const PortalWords words, parse_portal(address));
    const map::Portal* const portal = portal_at(context.map(), request.name, words);
    if (portal == nullptr || portal->home != 0)
      differences.add_sentence(fmt::format("{} is no address of the whole group", address));
    else
      compare_portal(*portal, request.name, words, differences);
  }
  return differences.verdict(fmt::format("target group '{}'", request.name), context.ok());
}

Reply existing_portal(Context& context, SpTargetPortalAdd request) {
  SP_TRY(const PortalWords words, parse_portal(request.address));
  const map::Portal* const portal = portal_at(context.map(), request.group, words);
  if (portal == nullptr) return nothing_exists;
  Differences differences;
  compare_portal(*portal, request.group, words, differences);
  if (const TargetPlace home = request.home; home.node != 0) {
    const map::Protocol protocol = context.map().target_groups.at(request.group).protocol;
    const uint8_t instance = std::max<uint8_t>(home.instance, 1);
    differences.add("home", service_words(portal->home),
                    service_words(map::target_client(protocol, home.node, instance)));
  }
  if (request.fixed && !portal->fixed) differences.add("fixed", "false", "true");
  return differences.verdict("portal " + portal->address, context.ok());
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
          Call(target_group_add).or_existing(existing_target_group),
          Call(target_portal_add).or_existing(existing_portal),
          target_portal_delete,
          Call(target_host_add).or_existing(existing_target_host),
          target_host_update,
          target_host_delete,
          target_base_name_set};
}

}  // namespace sp::mgmt

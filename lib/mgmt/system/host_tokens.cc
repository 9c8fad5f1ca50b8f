#include "mgmt/system/host_tokens.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/passing.h"

namespace sp::mgmt {

namespace {

struct HostStep {
  static constexpr std::string_view step = "host";
  using Answer = HostRights;
  uint32_t token = 0;
  void fields(Schema& v) { v("token", token); }
};

Step::Reply answer_host(Core& core, ClusterId, HostStep question) {
  return encode(rights_of_host(core.map(), question.token));
}

}  // namespace

bool may_have_volumes_elsewhere(const map::Map& map, const Caller& caller) {
  if (caller.role != Role::host || !caller.tenant.empty()) return true;
  const auto token = map.tokens.find(caller.token_id);
  return (token != map.tokens.end() && !token->second.volumes_elsewhere.empty()) ||
         map::uses_other_members(map, caller.node);
}

bool needs_other_members(const map::Map& map, const Caller& caller) {
  const auto token = map.tokens.find(caller.token_id);
  return caller.role != Role::host || map::uses_other_members(map, caller.node) ||
         (token != map.tokens.end() && !token->second.volumes_elsewhere.empty());
}

HostRights rights_of_host(const map::Map& map, uint32_t token_id) {
  const auto found = map.tokens.find(token_id);
  if (found == map.tokens.end() || found->second.node == 0 || found->second.revoked_ms != 0)
    return {};
  const map::Token& token = found->second;
  return {
      token.node, map::owner_text(map::owner_named(map, token.tenant)), {token.volumes_elsewhere}};
}

Caller host_with_rights(const map::Map& map, ClusterId home, const HostRights& rights) {
  const map::Owner owner = map::owner_from_text(rights.tenant);
  return {.role = Role::host,
          .tenant = map::check_has_owner(map, owner).ok() ? owner.name : "",
          .node = rights.node,
          .home = home,
          .volumes = rights.volumes.value};
}

Task<Status> fetch_host_rights(Context& context, const Call* call) {
  if (call->rule.scope != Scope::tenants_and_hosts || call->has(even_without_quorum))
    co_return error_named(
        names::forbidden,
        fmt::format("token '{}' may only show, attach and detach its volumes in this member",
                    context.caller().name));
  SP_CO_TRY(const auto place, wait_for_members(context));
  const MemberClaim claim = context.request().member.value_or(MemberClaim());
  SP_AWAIT_VALUE(const auto rights,
                 ask_peer(context.core(), claim.cluster, HostStep{claim.host_token}));
  if (!rights.ok()) co_return member_error(rights.error());
  if (!context.core().active())
    co_return Error(Code::transient, "another management service is active now");
  Caller caller = host_with_rights(context.map(), context.caller().home, *rights);
  caller.name = context.caller().name;
  context.set_caller(std::move(caller));
  co_return {};
}

Task<Result<map::VolumesElsewhere>> take_volumes_elsewhere(Context& context,
                                                           std::vector<std::string>& names) {
  Core& core = context.core();
  map::VolumesElsewhere found;
  if (names.empty() || names.size() > limits::attachments_per_client_max ||
      !core.options.access.links || map::directory_members(core.map()).empty())
    co_return found;
  SP_CO_TRY(const auto place, wait_for_members(context));
  const std::vector<std::string> all = std::exchange(names, {});
  for (const std::string& name : all) {
    SP_AWAIT_VALUE(const Result<ClusterId> owner, locate(core, {.name = name, .is_change = true}));
    if (!owner.ok() && owner.error().code() != Code::not_found)
      co_return member_error(owner.error());
    if (!owner.ok() || *owner == core.map().cluster.id) {
      names.push_back(name);
      continue;
    }
    SP_AWAIT_VALUE(const auto answer, ask_has(core, *owner, {.names = {name}}));
    if (!answer.ok()) co_return member_error(answer.error());
    const Presence& volume = answer->answers.front();
    if (volume.state != "here")
      co_return Error(Code::transient, "a volume has just been moved or deleted");
    found[volume.id] = volume.owner;
  }
  co_return found;
}

StepRows host_token_steps() { return {answer_host}; }

}  // namespace sp::mgmt

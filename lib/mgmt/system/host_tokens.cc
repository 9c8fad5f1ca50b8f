#include "mgmt/system/host_tokens.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

// Below level 10 the state records no move for a token. But the serial of a volume that was
// created here is a part of its global id.
map::VolumesElsewhere listed_elsewhere(const map::Map& map, const map::Token& token) {
  if (map.cluster.feature_level >= map::level_of_volumes_elsewhere) return token.volumes_elsewhere;
  map::VolumesElsewhere volumes;
  for (const VolumeId id : token.volumes) {
    if (!map.volumes.contains(id) || map::is_in_transit(map, id))
      volumes[global_id(map, id)] = token.tenant;
  }
  return volumes;
}

// Looks up one name after the other. What no member has is left to the call, which refuses it.
struct TokenListSearch : std::enable_shared_from_this<TokenListSearch> {
  ContextPtr context;
  std::function<void(map::VolumesElsewhere)> then;
  std::shared_ptr<void> place;
  Value::Array left;
  map::VolumesElsewhere found;
  size_t index = 0;

  void next() {
    const Value::Array& names = context->json()["volumes"].elements();
    if (index == names.size()) return end();
    const Value& name = names[index++];
    locate(context->core(), {.name = name.text_or_empty(), .is_change = true},
           [self = shared_from_this(), name](const Result<ClusterId>& owner) {
             if (!owner.ok() && owner.error().code() != Code::not_found)
               return fail_for_member(*self->context, owner.error());
             if (owner.ok() && *owner != self->context->map().cluster.id)
               return self->ask(*owner, name);
             self->left.push_back(name);
             self->next();
           });
  }

  void ask(ClusterId owner, const Value& name) {
    ask_peer(context->core(), owner, "has", fmt::format(R"({{"names":[{}]}})", to_json(name)),
             [self = shared_from_this(), owner](const Result<Value>& answer) {
               if (!answer.ok()) return fail_for_member(*self->context, answer.error());
               self->take(owner, (*answer)["answers"].elements());
             });
  }

  void take(ClusterId owner, const Value::Array& rows) {
    if (rows.size() != 1 || rows[0]["state"].text_or_empty() != "here")
      return context->fail(names::try_again, "a volume has just been moved or deleted");
    if (rows[0]["owner"].is_null())
      return context->fail(knows_no_host_tokens(context->map(), owner));
    found[rows[0]["id"].text_or_empty()] = rows[0]["owner"].text_or_empty();
    next();
  }

  void end() {
    Value json = context->json();
    for (auto& [key, value] : *json.object())
      if (key == "volumes") value = Value(left);
    context->set_json(std::move(json));
    place.reset();
    then(std::move(found));
  }
};

}  // namespace

bool may_have_volumes_elsewhere(const map::Map& map, const Caller& caller) {
  if (caller.role != Role::host || !caller.tenant.empty()) return true;
  const auto token = map.tokens.find(caller.token_id);
  return (token != map.tokens.end() && !listed_elsewhere(map, token->second).empty()) ||
         map::uses_other_members(map, caller.node);
}

bool needs_other_members(const map::Map& map, const Caller& caller) {
  const auto token = map.tokens.find(caller.token_id);
  return caller.role != Role::host || map::uses_other_members(map, caller.node) ||
         (token != map.tokens.end() && !token->second.volumes_elsewhere.empty());
}

std::string host_rights_json(const map::Map& map, uint32_t token_id) {
  const auto found = map.tokens.find(token_id);
  if (found == map.tokens.end() || found->second.node == 0 || found->second.revoked_ms != 0)
    return "{}";
  const map::Token& token = found->second;
  Json json;
  json.begin_object().put_number("node", token.node);
  json.put("tenant", map::owner_text(map::owner_named(map, token.tenant)));
  return json.put("volumes", packed(listed_elsewhere(map, token))).end_object().take();
}

Caller host_with_rights(const map::Map& map, ClusterId home, const Value& rights) {
  const map::Owner owner = map::owner_from_text(rights["tenant"].text_or_empty());
  return {.role = Role::host,
          .tenant = map::check_has_owner(map, owner).ok() ? owner.name : "",
          .node = static_cast<NodeId>(rights["node"].integer_or_zero()),
          .home = home,
          .volumes =
              unpacked<map::VolumesElsewhere>(rights["volumes"]).value_or(map::VolumesElsewhere())};
}

void answer_host(const PeerStep& step) {
  step.done(
      host_rights_json(step.map(), static_cast<uint32_t>(step.json["token"].integer_or_zero())));
}

void fetch_host_rights(const ContextPtr& context, const Call& call, std::function<void()> then) {
  if (call.rule.scope != Scope::tenants_and_hosts || call.without_quorum)
    return context->fail(
        names::forbidden,
        fmt::format("token '{}' may only show, attach and detach its volumes in this member",
                    context->caller().name));
  const auto place = wait_for_members(*context);
  if (!place) return;
  const MemberClaim claim = context->request().member.value_or(MemberClaim());
  ask_peer(context->core(), claim.cluster, "host",
           fmt::format(R"({{"token":{}}})", claim.host_token),
           [context, place, then = std::move(then)](const Result<Value>& rights) {
             if (!rights.ok()) return fail_for_member(*context, rights.error());
             if (!context->active())
               return context->fail(names::try_again, "another management service is active now");
             Caller caller = host_with_rights(context->map(), context->caller().home, *rights);
             caller.name = context->caller().name;
             context->set_caller(std::move(caller));
             then();
           });
}

void take_volumes_elsewhere(const ContextPtr& context,
                            std::function<void(map::VolumesElsewhere)> then) {
  const size_t count = context->json()["volumes"].elements().size();
  if (count == 0 || count > limits::attachments_per_client_max ||
      !context->core().options.access.links || map::directory_members(context->map()).empty())
    return then({});
  const auto search = std::make_shared<TokenListSearch>();
  search->context = context;
  search->then = std::move(then);
  search->place = wait_for_members(*context);
  if (search->place) search->next();
}

Error knows_no_host_tokens(const map::Map& map, ClusterId member) {
  return {Code::refused,
          fmt::format("the volume is in member '{}', whose release refuses the host tokens of "
                      "other members: upgrade that member, or use a token of the role volumes",
                      member_name(map, member))};
}

}  // namespace sp::api

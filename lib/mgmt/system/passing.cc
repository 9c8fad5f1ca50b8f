#include "mgmt/system/passing.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/owner.h"
#include "mgmt/system/keeper.h"

namespace sp::mgmt {

namespace {

Response passing_error(std::string_view name, const std::string& description) {
  const ErrorKind& kind = *error_kind(name);
  return {kind.http_status, error_body(kind, description)};
}

// Tenants together get half of the limit.
bool is_share_used(const Context& context, uint32_t used, uint32_t limit) {
  return used >= (context.caller().is_confined() ? limit / 2 : limit);
}

Response response_of(const map::SystemMember& member, MemberAnswer answer) {
  if (answer.outcome == MemberAnswer::Outcome::not_sent)
    return passing_error(names::cluster_unreachable, unreachable_text(member, answer.text));
  if (answer.outcome == MemberAnswer::Outcome::lost)
    return passing_error(
        names::timeout, fmt::format("the answer of cluster '{}' was lost ({}): the change may have "
                                    "been made; look before you repeat it",
                                    member.name, answer.text));
  const std::string error = error_name_of(answer);
  if (error == names::not_member)
    return passing_error(names::cluster_unreachable,
                         unreachable_text(member, "it says that this cluster is no member"));
  if (answer.status != 200 && error.empty())
    return passing_error(
        error_kind(Code::failed).name,
        fmt::format("cluster '{}' has answered with HTTP status {}", member.name, answer.status));
  return {.status = answer.status, .body = std::move(answer.text), .reason = answer.reason};
}

Task<Response> ask_member(Context& context, map::SystemMember member, std::string call,
                          std::string json) {
  Core& core = context.core();
  const Caller& caller = context.caller();
  Courier& courier = core.shared<SystemKeeper>().courier();
  if (courier.is_unreachable(member))
    co_return passing_error(names::cluster_unreachable,
                            unreachable_text(member, courier.trouble_of(member)));
  uint32_t& open = core.shared<PassedRequests>().by_member[member.id];
  if (is_share_used(context, open, passed_per_member_max))
    co_return passing_error(
        names::busy,
        fmt::format("{} requests wait for cluster '{}' already: try again", open, member.name));
  if (has_spare_place(context) && is_loaded(core, member.id))
    co_return passing_error(names::busy, loaded_error(context.map(), member.id).message());
  ++open;
  const io::AtExit answered([&open] { --open; });
  const Request& asked = context.request();
  Request request =
      core.shared<SystemKeeper>().request_for(member, asked.method, call, std::move(json));
  request.careful = asked.careful;
  request.source = asked.source;
  request.member->role = map::role_word(caller.role);
  request.member->tenant = map::owner_text(map::owner_named(context.map(), caller.tenant));
  request.member->token_name = caller.name;
  if (caller.role == Role::host) request.member->host_token = caller.token_id;
  SP_AWAIT_VALUE(auto answer, courier.send(member, std::move(request), Courier::Kind::single));
  co_return response_of(member, std::move(answer));
}

Task<Response> run_own_part(Context& context, const std::string& call, std::string json) {
  Request own = context.request();
  own.path = std::string(path_prefix) + call;
  own.json = std::move(json);
  own.by_default = false;
  return context.core().run_request(std::move(own), true);
}

}  // namespace

bool has_spare_place(Context& context) {
  return context.core().shared<PassedRequests>().spare_holders.contains(&context);
}

bool is_loaded(Core& core, ClusterId member) {
  const auto found = core.map().system_members.find(member);
  return found != core.map().system_members.end() &&
         core.shared<SystemKeeper>().courier().open_requests(found->second) >= loaded_from;
}

Error loaded_error(const map::Map& map, ClusterId member) {
  return error_named(names::busy,
                     fmt::format("too many requests wait for cluster '{}' and others: try again",
                                 member_name(map, member)));
}

Reply pass_to_member(Context& context, ClusterId member, std::string call) {
  SP_CO_TRY(const auto place, wait_for_members(context));
  context.begin_elsewhere();
  SP_AWAIT_RETURN(
      ask_member(context, context.map().system_members.at(member), call, context.request().json));
}

Result<io::AtExit> wait_for_members(Context& context) {
  Core& core = context.core();
  auto& passed = core.shared<PassedRequests>();
  const auto spares = static_cast<uint32_t>(passed.spare_holders.size());
  const bool is_tenant = context.caller().is_confined();
  const bool is_spare =
      core.passed - spares >= passed_max || (is_tenant && passed.of_tenants >= passed_max / 2);
  if (is_spare && is_share_used(context, spares, spare_places_max))
    return error_named(
        names::busy,
        fmt::format("{} requests wait for other clusters already: try again", core.passed));
  SP_CHECK(context.check_may_wait());
  const bool counts_for_tenants = is_tenant && !is_spare;
  ++core.passed;
  passed.of_tenants += counts_for_tenants;
  if (is_spare) passed.spare_holders.insert(&context);
  return io::AtExit([&core, &passed, holder = &context, is_spare, counts_for_tenants] {
    --core.passed;
    passed.of_tenants -= counts_for_tenants;
    if (is_spare) passed.spare_holders.erase(passed.spare_holders.find(holder));
  });
}

Task<Response> ask_owner(Context& context, ClusterId owner, std::string call, std::string json) {
  call.insert(0, "AtOwner/");
  if (owner == context.map().cluster.id) return run_own_part(context, call, std::move(json));
  const auto member = context.map().system_members.find(owner);
  if (member == context.map().system_members.end() || !member->second.stays())
    return passing_error(names::try_again, "the members of the system have changed");
  return ask_member(context, member->second, std::move(call), std::move(json));
}

Task<Result<Response>> pass_to_owner(Context& context, ClusterId owner, std::string call,
                                     std::string json) {
  SP_CO_TRY(const auto place, wait_for_members(context));
  context.begin_elsewhere();
  if (context.request().json.empty()) json.clear();
  SP_AWAIT_RETURN(ask_owner(context, owner, std::move(call), std::move(json)));
}

Error member_error(Error error) {
  if (error.code() != Code::unreachable) return error;
  return error_named(names::cluster_unreachable, error.message());
}

std::string error_name_in(const Response& response) {
  return error_name_of({MemberAnswer::Outcome::answered, response.status,
                        response.status == 200 ? "" : response.body});
}

Reply pass_to_all(Context& context, std::string call) {
  SP_CO_TRY(const auto place, wait_for_members(context));
  context.begin_elsewhere();
  const map::MemberList list = context.map().system_members;
  std::list<std::pair<ClusterId, Task<Response>>> parts;
  for (const ClusterId id : active_peers(context.map()))
    parts.emplace_back(id, ask_member(context, list.at(id), call, context.request().json));
  parts.emplace_front(context.map().cluster.id,
                      run_own_part(context, call, context.request().json));
  for (auto& [id, part] : parts) co_await part;

  Json json;
  json.begin_object().put_number("generation", context.map().index).key("data").begin_object();
  json.key("clusters").begin_array();
  for (auto& [id, part] : parts) {
    json.begin_object().put("clusterId", location_id(id)).put("clusterName", list.at(id).name);
    if (part.value().status == 200)
      json.key("response").raw(part.value().body);
    else if (const auto body = parse_json(part.value().body); body.ok())
      json.key("error").raw(to_json((*body)["error"]));
    json.end_object();
  }
  co_return Response{200, json.end_array().end_object().end_object().take()};
}

}  // namespace sp::mgmt

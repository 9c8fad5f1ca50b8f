#include "mgmt/system/passing.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/owner.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

using Answered = std::function<void(Response)>;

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
  return {answer.status, std::move(answer.text)};
}

void ask_member(const ContextPtr& context, const map::SystemMember& member, std::string_view call,
                std::string json, const Answered& done) {
  Core& core = context->core();
  const Caller& caller = context->caller();
  Courier& courier = core.system->courier();
  if (courier.is_unreachable(member))
    return done(passing_error(names::cluster_unreachable,
                              unreachable_text(member, courier.trouble_of(member))));
  uint32_t& open = core.passed_to[member.id];
  if (is_share_used(*context, open, passed_per_member_max))
    return done(passing_error(
        names::busy,
        fmt::format("{} requests wait for cluster '{}' already: try again", open, member.name)));
  if (has_spare_place(*context) && is_loaded(core, member.id))
    return done(passing_error(names::busy, loaded_error(context->map(), member.id).message()));
  ++open;
  const Request& asked = context->request();
  Request request = core.system->request_for(member, asked.method, call, std::move(json));
  request.careful = asked.careful;
  request.source = asked.source;
  request.member->role = map::role_word(caller.role);
  request.member->tenant = map::owner_text(map::owner_named(context->map(), caller.tenant));
  request.member->token_name = caller.name;
  if (caller.role == Role::host) request.member->host_token = caller.token_id;
  courier.send(member, std::move(request), Courier::Kind::single,
               [context, member, done](MemberAnswer answer) {
                 --context->core().passed_to[member.id];
                 done(response_of(member, std::move(answer)));
               });
}

std::shared_ptr<void> begin_passing(Context& context) {
  auto place = wait_for_members(context);
  if (place) context.begin_elsewhere();
  return place;
}

// Gives the place back before `done` runs, which may need another one.
Answered end_of_wait(std::shared_ptr<void> place, Answered done) {
  return [held = std::make_shared<std::shared_ptr<void>>(std::move(place)),
          done = std::move(done)](Response response) {
    held->reset();
    done(std::move(response));
  };
}

struct Gathering {
  struct Part {
    ClusterId id = 0;
    std::string name;
    Response response{};
  };
  std::vector<Part> parts;
  size_t open = 0;
  std::shared_ptr<void> place;

  std::string json(uint64_t generation) const {
    Json json;
    json.begin_object().put_number("generation", generation).key("data").begin_object();
    json.key("clusters").begin_array();
    for (const Part& part : parts) {
      json.begin_object().put("clusterId", location_id(part.id)).put("clusterName", part.name);
      if (part.response.status == 200)
        json.key("response").raw(part.response.body);
      else if (const auto body = parse_json(part.response.body); body.ok())
        json.key("error").raw(to_json((*body)["error"]));
      json.end_object();
    }
    return json.end_array().end_object().end_object().take();
  }
};

}  // namespace

std::string unreachable_text(const map::SystemMember& member, const std::string& trouble) {
  if (member.state == map::MemberState::joining)
    return fmt::format(
        "cluster '{0}' has not joined yet ({1}). Run 'sp-system join' there, or withdraw its "
        "invitation with 'sp-system leave {0}'",
        member.name, trouble);
  return fmt::format("cluster '{}' is unreachable ({})", member.name, trouble);
}

bool has_spare_place(Context& context) {
  return context.core().system->spare_holders().contains(&context);
}

bool is_loaded(const Core& core, ClusterId member) {
  const map::MemberList& list = core.member.map().system_members;
  const auto found = list.find(member);
  return found != list.end() && core.system->courier().open_requests(found->second) >= loaded_from;
}

Error loaded_error(const map::Map& map, ClusterId member) {
  return {Code::no_space,
          fmt::format("too many requests wait for cluster '{}' and others: try again",
                      member_name(map, member))};
}

void pass_to_member(const ContextPtr& context, const map::SystemMember& member,
                    std::string_view call) {
  auto place = begin_passing(*context);
  if (!place) return;
  ask_member(context, member, call, context->request().json,
             end_of_wait(std::move(place), [context](Response response) {
               context->end_elsewhere(std::move(response));
             }));
}

std::shared_ptr<void> wait_for_members(Context& context) {
  Core& core = context.core();
  auto& spare_holders = core.system->spare_holders();
  const auto spares = static_cast<uint32_t>(spare_holders.size());
  const bool is_tenant = context.caller().is_confined();
  const bool is_spare =
      core.passed - spares >= passed_max || (is_tenant && core.passed_of_tenants >= passed_max / 2);
  if (is_spare && is_share_used(context, spares, spare_places_max)) {
    context.fail(names::busy, fmt::format("{} requests wait for other clusters already: try again",
                                          core.passed));
    return nullptr;
  }
  if (!context.may_wait()) return nullptr;
  const bool counts_for_tenants = is_tenant && !is_spare;
  ++core.passed;
  core.passed_of_tenants += counts_for_tenants;
  if (is_spare) spare_holders.insert(&context);
  return {&context,
          [kept = core.shared_from_this(), is_spare, counts_for_tenants](const Context* holder) {
            if (kept->closed) return;
            --kept->passed;
            kept->passed_of_tenants -= counts_for_tenants;
            auto& holders = kept->system->spare_holders();
            if (is_spare) holders.erase(holders.find(holder));
          }};
}

void ask_owner(const ContextPtr& context, ClusterId owner, std::string_view call, std::string json,
               const Answered& done) {
  Core& core = context->core();
  const auto later = [&core, done](Response response) {
    core.after({}, [done, kept = std::move(response)]() mutable { done(std::move(kept)); });
  };
  const auto member = context->map().system_members.find(owner);
  if (owner != context->map().cluster.id) {
    if (member != context->map().system_members.end() && member->second.stays())
      return ask_member(context, member->second, fmt::format("AtOwner/{}", call), std::move(json),
                        later);
    return later(passing_error(names::try_again, "the members of the system have changed"));
  }
  Request own = context->request();
  own.path = fmt::format("{}AtOwner/{}", path_prefix, call);
  own.json = std::move(json);
  own.by_default = false;
  CallRunner::run(
      core.shared_from_this(), std::move(own),
      [kept = std::make_shared<Answered>(later)](Response response) {
        (*kept)(std::move(response));
      },
      true);
}

void pass_to_owner(const ContextPtr& context, ClusterId owner, std::string_view call,
                   std::string json, const Answered& done) {
  auto place = begin_passing(*context);
  if (!place) return;
  if (context->request().json.empty()) json.clear();
  ask_owner(context, owner, call, std::move(json), end_of_wait(std::move(place), done));
}

void ask_all_peers(const ContextPtr& context, std::string_view step, const std::string& json,
                   const std::function<void(const PeerAnswers&)>& done) {
  const map::Map& map = context->map();
  std::vector<ClusterId> asked;
  for (const auto* const peer : map::peers_of(map.system_members, map.cluster.id))
    if (peer->state == map::MemberState::active) asked.push_back(peer->id);
  if (asked.empty()) return done({});
  const auto place = wait_for_members(*context);
  if (!place) return;
  const auto answers = std::make_shared<PeerAnswers>();
  for (const ClusterId id : asked) {
    ask_peer(context->core(), id, step, json,
             [id, answers, done, place, all = asked.size()](const Result<Value>& answer) {
               answers->emplace(id, answer);
               if (answers->size() == all) done(*answers);
             });
  }
}

void fail_for_member(Context& context, const Error& error) {
  if (error.code() == Code::unreachable)
    return context.fail(names::cluster_unreachable, error.message());
  context.fail(error);
}

std::string error_name_in(const Response& response) {
  return error_name_of({MemberAnswer::Outcome::answered, response.status,
                        response.status == 200 ? "" : response.body});
}

void pass_to_all(const ContextPtr& context, std::string_view call) {
  const auto all = std::make_shared<Gathering>();
  all->place = begin_passing(*context);
  if (!all->place) return;
  const map::MemberList list = context->map().system_members;
  const ClusterId self = context->map().cluster.id;
  all->parts.push_back({self, list.at(self).name});
  for (const map::SystemMember* const peer : map::peers_of(list, self))
    if (peer->state == map::MemberState::active) all->parts.push_back({peer->id, peer->name});
  all->open = all->parts.size();
  const auto into = [&](size_t index) {
    return [context, all, index](Response response) {
      all->parts[index].response = std::move(response);
      if (--all->open > 0) return;
      all->place.reset();
      context->end_elsewhere({200, all->json(context->map().index)});
    };
  };
  for (size_t index = 1; index < all->parts.size(); ++index)
    ask_member(context, list.at(all->parts[index].id), call, context->request().json, into(index));
  Request own = context->request();
  own.path = std::string(path_prefix) + std::string(call);
  own.by_default = false;
  CallRunner::run(context->core().shared_from_this(), std::move(own), into(0), true);
}

}  // namespace sp::api

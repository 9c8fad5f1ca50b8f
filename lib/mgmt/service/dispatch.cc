#include "mgmt/service/dispatch.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "cluster/wire/route.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/token.h"
#include "mgmt/requests/audit.h"
#include "mgmt/requests/gate.h"
#include "mgmt/requests/permits.h"
#include "mgmt/requests/rehearsal.h"
#include "mgmt/service/registry.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/publisher.h"
#include "mgmt/system/routing.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto new_name_listed_within = std::chrono::seconds(1);

CallRows sorted_table() {
  CallRows all;
  for (const CallRows& rows : registered_calls()) all.insert(all.end(), rows.begin(), rows.end());
  std::ranges::stable_sort(all, {}, &Call::name);
  return all;
}

// Whether `path` has the form of `pattern`; what {names} stand for goes to `arguments`.
bool matches(std::string_view pattern, std::string_view path, std::vector<std::string>& arguments) {
  arguments.clear();
  while (true) {
    const size_t pattern_end = std::min(pattern.find('/'), pattern.size());
    const std::string_view part = pattern.substr(0, pattern_end);
    if (part.ends_with("...}")) {
      arguments.emplace_back(path);
      return !path.empty();
    }
    const size_t path_end = std::min(path.find('/'), path.size());
    const std::string_view given = path.substr(0, path_end);
    if (part.starts_with('{')) {
      if (given.empty()) return false;
      arguments.emplace_back(given);
    } else if (part != given) {
      return false;
    }
    const bool pattern_over = pattern_end == pattern.size(), path_over = path_end == path.size();
    if (pattern_over || path_over) return pattern_over && path_over;
    pattern.remove_prefix(pattern_end + 1);
    path.remove_prefix(path_end + 1);
  }
}

Admission admission_of_member(const map::Map& map, const Request& request, bool is_current) {
  Admission admission =
      judge_member(map.system_members, map.cluster.id, *request.member, is_current);
  if (!admission.error.empty() || admission.caller.home != 0) return admission;
  const Caller& caller = admission.caller;
  if (request.member->role.empty() && request.path != fmt::format("{}{}", path_prefix, news_call) &&
      !request.path.starts_with(fmt::format("{}{}/", path_prefix, step_call)))
    return {names::forbidden, "a member that names no caller may only send news and steps", caller};
  if (!caller.tenant.empty() && !map.tenants.contains(caller.tenant))
    return {names::forbidden,
            fmt::format("token '{}' is of tenant '{}', which does not exist in this member: see "
                        "sp-system(7)",
                        caller.name, caller.tenant),
            caller};
  if (const Status same = map::check_has_owner(map, map::owner_from_text(request.member->tenant));
      !same.ok())
    return {names::forbidden, "in this member, " + same.error().message(), caller};
  return admission;
}

// The gate may have admitted the request long ago, before a slow body.
Admission admission_by_map(const Core& core, const Request& request) {
  const map::Map& map = core.member.map();
  const auto& gate = core.options.access.gate;
  const bool is_of_file = gate ? gate->which(request.token) != Gate::Token::wrong
                               : same_secret(request.token, core.options.token);
  const bool is_current = map.index != 0 && core.host.clock.now() < core.member.lease_until();
  if (request.member) return admission_of_member(map, request, is_current);
  return judge_token({map.tokens, map.cluster.api_tls_required, core.time_ms(), is_current},
                     request, is_of_file);
}

// News comes every two seconds. What it changes is recorded as a command.
bool is_change(const Request& request) {
  return request.method == "POST" && !(request.member && request.member->role.empty());
}

Result<const Call*> find_call(const std::string& method, std::string_view path,
                              std::vector<std::string>& arguments) {
  bool other_method = false;
  const std::string_view name = path.substr(0, path.find('/'));
  for (auto call = std::ranges::lower_bound(calls(), name, {}, &Call::name);
       call != calls().end() && call->name() == name; ++call) {
    if (!matches(call->path, path, arguments)) continue;
    if (call->method == method) return &*call;
    other_method = true;
  }
  if (other_method)
    return error_named(names::wrong_method,
                       fmt::format("{} is not called with {}", path, method.substr(0, 16)));
  return error_named(names::no_such_call,
                     fmt::format("there is no call {}: sp-api(7) lists them", path.substr(0, 200)));
}

// os-brick encodes its body once more each time that it repeats a request, up to five times. It
// would fail at each transient error, and calls across members have more causes for those.
Value without_repeated_encoding(Value json) {
  constexpr int encodings_max = 5;
  for (int i = 0; i < encodings_max && json.text() != nullptr; ++i) {
    auto inner = parse_json(*json.text());
    if (!inner.ok()) break;
    json = std::move(inner).value();
  }
  return json;
}

}  // namespace

const CallRows& calls() {
  static const CallRows table = sorted_table();
  return table;
}

const Call* call_of(const Request& request) {
  if (!request.path.starts_with(path_prefix)) return nullptr;
  std::string_view path = std::string_view(request.path).substr(path_prefix.size());
  const Prefixes skipped(path);
  std::vector<std::string> arguments;
  const Result<const Call*> call = find_call(request.method, path, arguments);
  return call.ok() ? *call : nullptr;
}

Task<Response> Dispatcher::run(Core& core, Request request, bool is_own_part) {
  const Access& access = core.options.access;
  if (request.by_default)
    request.careful = access.careful_by_default.value_or(has_careful_past(core.map()));
  Dispatcher dispatcher(core, std::move(request), is_own_part);
  Context& context = dispatcher.context_;
  SP_AWAIT_VALUE(Result<ReplyBody> reply, dispatcher.start());
  context.end_turn();
  if (context.is_dry_run()) reply = dispatcher.as_dry_run(std::move(reply));
  Response response = dispatcher.respond(std::move(reply));
  response.careful = context.careful();
  // So that the caller finds its new names from other members too. It never fails for that.
  if (response.status == 200 && !context.new_keys_.empty() && access.links) {
    auto listed = core.shared<Publisher>().when_listed(context.new_keys_, new_name_listed_within);
    co_await listed;
  }
  co_return response;
}

Dispatcher::Dispatcher(Core& core, Request request, bool is_own_part)
    : core_(core), context_(core, std::move(request)), is_own_part_(is_own_part) {}

// The beacons may still commit what a cancelled request has proposed.
Dispatcher::~Dispatcher() {
  if (context_.is_audited_ && !has_outcome_)
    audit_change(core_.host.log, context_.request_, context_.json_, "unknown", core_.map().index);
}

Reply Dispatcher::start() {
  Request& asked = context_.request_;
  const map::Map& map = core_.map();
  const Admission admission = admission_by_map(core_, asked);
  context_.caller_ = admission.caller;
  if (!admission.error.empty()) return error_named(admission.error, admission.why);
  const bool is_multi_cluster = admission.rules == multi_cluster_rules;
  if ((is_multi_cluster || admission.rules == driver_rules) && asked.by_default)
    asked.careful = false;
  if (core_.in_flight > limits::api_requests_in_flight_max)
    return error_named(names::busy, fmt::format("{} requests are in progress: try again",
                                                limits::api_requests_in_flight_max));
  if (!asked.path.starts_with(path_prefix))
    return error_named(names::no_such_call, fmt::format("calls are found under {}", path_prefix));
  path_ = std::string_view(asked.path).substr(path_prefix.size());
  Prefixes& prefixes = prefixes_.emplace(path_, asked.member || is_own_part_);
  if (is_multi_cluster && !asked.careful && !is_own_part_) prefixes.multi_cluster = true;
  SP_TRY(const Call* const call, find_call(asked.method, path_, context_.arguments_));

  // The call of another member goes on only to the owner of its volume.
  const bool may_pass = !asked.member && core_.options.access.links;
  const map::SystemMember* const other = may_pass ? prefixes.other_member(map) : nullptr;
  const bool is_for_all = may_pass && prefixes.means_several(map);
  context_.from_anyone_ = call->has(even_without_quorum) && other == nullptr && !is_for_all;
  if (!context_.from_anyone_ && !core_.active()) return not_active();
  if (other == nullptr) SP_CHECK(prefixes.check_cluster(map));
  // Only here, so that a service that is not active still passes on the requests of such a token.
  if (admission.rules == careful_rules) asked.careful = true;
  SP_CHECK(read_body(*call));
  if (is_for_all) return pass_to_all(context_, prefixes.passed_on(path_));
  if (other != nullptr)
    return pass_to_member(
        context_, other->id,
        (prefixes.multi_cluster ? "MultiCluster/" : "") + prefixes.passed_on(path_));
  SP_CHECK(check_call(context_, *call));
  return context_.caller_.home == 0 ? run_call(*call) : run_as_guest(call);
}

Status Dispatcher::read_body(const Call& call) {
  const Request& asked = context_.request_;
  context_.is_audited_ = is_change(asked) && !prefixes_->dry_run;
  if (!asked.json.empty()) {
    SP_TRY(context_.json_, parse_json(asked.json));
  }
  if (prefixes_->multi_cluster && !asked.careful && !map::directory_members(core_.map()).empty())
    context_.json_ = without_repeated_encoding(std::move(context_.json_));
  if (!is_change(asked)) return {};
  has_preview_ = call.has_preview();
  if (prefixes_->dry_run || (has_preview_ && context_.json_["dryRun"].boolean_or_false())) {
    context_.rehearsal_ = std::make_unique<Rehearsal>(core_);
    context_.is_audited_ = false;
  }
  context_.is_exist_ok_ = prefixes_->exist_ok;
  context_.tells_change_ = asked.careful || context_.is_dry_run() || prefixes_->exist_ok;
  return {};
}

// For the token of a host of another member.
Reply Dispatcher::run_as_guest(const Call* call) {
  SP_AWAIT_CHECK(fetch_host_rights(context_, call));
  SP_AWAIT_RETURN(run_call(*call));
}

Reply Dispatcher::run_call(const Call& call) {
  const bool is_guest = context_.caller_.home != 0;
  const bool is_own_part = is_own_part_ && !is_guest;
  if (call.has(even_without_quorum) || !core_.options.access.links) return call.run(context_);
  if (const auto& member = context_.request_.member; prefixes_->at_owner)
    return run_at_owner(context_, &call,
                        member && !is_own_part ? member->cluster : core_.map().cluster.id);
  const bool is_across = (prefixes_->multi_cluster && !prefixes_->all_clusters) ||
                         (!is_own_part && updates_new_snapshot(context_, call));
  // Only its own member can pass on the call of a host's token.
  if (!is_across || is_guest || map::directory_members(core_.map()).empty())
    return call.run(context_);
  return route_call(context_, &call, prefixes_->passed_on(path_));
}

Error Dispatcher::not_active() {
  const auto& active = core_.map().cluster.active_mgmt;
  if (!active || *active == core_.options.self)
    return {
        Code::unreachable,
        "this management service has no lease: the beacons have no quorum, or cannot be reached"};
  active_at_ = wire::addresses_of(core_.map(), *active);
  return error_named(names::not_active,
                     fmt::format("management is active on node {}", active->node));
}

// The handler's answer may have ids and secrets that will never exist.
Result<ReplyBody> Dispatcher::as_dry_run(Result<ReplyBody> reply) const {
  const bool is_own_success = reply.ok() && !reply->relayed;
  if (context_.rehearsal_->has_ended() || (is_own_success && !has_preview_))
    return ReplyBody(context_.ok());
  return reply;
}

void Dispatcher::add_outcome(std::string& data) const {
  if (data.size() <= 2 || !data.ends_with('}')) return;
  data.pop_back();
  if (context_.tells_change_) data += fmt::format(R"(,"changed":{})", context_.has_effect_);
  if (context_.is_dry_run()) data += R"(,"dryRun":true)";
  if (!context_.note_.empty()) data += R"(,"note":)" + Json().text(context_.note_).take();
  data += '}';
}

Response Dispatcher::respond(Result<ReplyBody> reply) {
  if (!reply.ok()) {
    const ErrorKind& kind = error_kind(reply.error());
    record_outcome(kind.name);
    Response response{.status = kind.http_status, .reason = reply.error().reason()};
    if (!active_at_.empty()) response.active = active_at_.front().text();
    for (const io::Address& address : active_at_)
      if (address.text() != response.active) response.active_elsewhere.push_back(address.text());
    response.body = error_body(kind, reply.error().message(), response.active);
    return response;
  }
  if (Response* const relayed = reply->relayed.get()) {
    record_outcome(relayed->status == 200 ? "ok" : error_name_in(*relayed));
    return {.status = relayed->status, .body = std::move(relayed->body), .reason = relayed->reason};
  }
  // A change that is in our map while that has us in place is in the map of the next active
  // service. What was only looked up has to be the newest.
  const bool changes = context_.request_.method == "POST" && !context_.is_dry_run();
  const bool is_valid =
      core_.in_place() && (changes || context_.looked_at_ < core_.member.lease_until());
  if (!is_valid && !context_.from_anyone_ && !SP_PLANTED_BUG(api_answers_while_not_active)) {
    std::string why = "this management service has ceased to be the active one meanwhile";
    if (changes) why += ": what was asked for may have been done; look before you ask again";
    return respond(Error(changes ? Code::timed_out : Code::transient, why));
  }
  std::string& data = reply->data;
  add_outcome(data);
  record_outcome("ok");
  // In place: lists have tens of megabytes.
  data.insert(0, fmt::format(R"({{"generation":{},"data":)", core_.map().index));
  data += '}';
  return {200, prefixes_->all_clusters ? as_one_of_all(core_.map(), data) : std::move(data)};
}

void Dispatcher::record_outcome(std::string_view outcome) {
  has_outcome_ = true;
  if (context_.is_audited_)
    audit_change(core_.host.log, context_.request_, context_.json_, outcome, core_.map().index,
                 context_.caller_.name);
  if (context_.is_audited_ || outcome == names::forbidden || outcome == names::not_authorised)
    context_.trail_.ends(context_, outcome);
}

}  // namespace sp::mgmt

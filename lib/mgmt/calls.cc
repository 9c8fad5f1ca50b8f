#include "mgmt/calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/directory_rules.h"
#include "cluster/map/owner.h"
#include "cluster/wire/route.h"
#include "mgmt/audit.h"
#include "mgmt/gate.h"
#include "mgmt/jobs/audit_watch.h"
#include "mgmt/jobs/emptier.h"
#include "mgmt/jobs/expiry.h"
#include "mgmt/jobs/healer.h"
#include "mgmt/jobs/sealer.h"
#include "mgmt/jobs/splitter.h"
#include "mgmt/jobs/token_keeper.h"
#include "mgmt/permits.h"
#include "mgmt/prefixes.h"
#include "mgmt/settings.h"
#include "mgmt/system/export_keeper.h"
#include "mgmt/system/guest_keeper.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/outdated.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/publisher.h"
#include "mgmt/system/puller.h"
#include "mgmt/system/routing.h"
#include "mgmt/token.h"

namespace sp::api {

// Each file with calls ends with one of these functions.
CallRows attachment_calls();
CallRows audit_calls();
CallRows backup_calls();
CallRows balance_calls();
CallRows bucket_calls();
CallRows client_calls();
CallRows client_host_calls();
CallRows cluster_calls();
CallRows disk_calls();
CallRows disk_set_calls();
CallRows drain_calls();
CallRows encryption_calls();
CallRows erasure_calls();
CallRows figure_calls();
CallRows healing_calls();
CallRows iscsi_calls();
CallRows iscsi_change_calls();
CallRows location_calls();
CallRows loss_calls();
CallRows maintenance_calls();
CallRows move_calls();
CallRows network_calls();
CallRows node_calls();
CallRows node_key_calls();
CallRows security_calls();
CallRows otherwise_calls();
CallRows page_calls();
CallRows page_care_calls();
CallRows page_series_calls();
CallRows page_volume_calls();
CallRows premise_calls();
CallRows remote_calls();
CallRows request_calls();
CallRows retrim_calls();
CallRows secret_calls();
CallRows share_calls();
CallRows snapshot_calls();
CallRows space_calls();
CallRows status_calls();
CallRows system_calls();
CallRows target_export_calls();
CallRows target_list_calls();
CallRows target_portal_calls();
CallRows template_calls();
CallRows tenant_calls();
CallRows token_calls();
CallRows trash_calls();
CallRows trial_calls();
CallRows vag_calls();
CallRows volume_calls();
CallRows volume_change_calls();

namespace {

constexpr CallRows (*call_files[])() = {
    attachment_calls,    backup_calls,      balance_calls,       bucket_calls,
    client_calls,        client_host_calls, cluster_calls,       disk_calls,
    drain_calls,         disk_set_calls,    erasure_calls,       figure_calls,
    healing_calls,       iscsi_calls,       iscsi_change_calls,  location_calls,
    loss_calls,          maintenance_calls, move_calls,          network_calls,
    node_calls,          node_key_calls,    security_calls,      otherwise_calls,
    page_calls,          page_care_calls,   page_series_calls,   page_volume_calls,
    premise_calls,       remote_calls,      request_calls,       retrim_calls,
    share_calls,         snapshot_calls,    space_calls,         status_calls,
    target_export_calls, target_list_calls, target_portal_calls, template_calls,
    trash_calls,         trial_calls,       vag_calls,           volume_calls,
    volume_change_calls, tenant_calls,      token_calls,         audit_calls,
    secret_calls,        encryption_calls,  system_calls,
};

std::string_view name_in_path(std::string_view path) { return path.substr(0, path.find('/')); }
std::string_view name_of_call(const Call& call) { return name_in_path(call.path); }

std::vector<Call> sorted_calls() {
  std::vector<Call> all;
  for (const auto rows_of_file : call_files)
    for (const Call& call : rows_of_file()) all.push_back(call);
  std::ranges::stable_sort(all, {}, name_of_call);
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

// Null: the request has failed.
const Call* find_call(Context& context, std::string_view path,
                      std::vector<std::string>& arguments) {
  const std::string& method = context.request().method;
  bool other_method = false;
  const CallRows table = calls();
  const std::string_view name = name_in_path(path);
  for (auto call = std::ranges::lower_bound(table, name, {}, name_of_call);
       call != table.end() && name_of_call(*call) == name; ++call) {
    if (!matches(call->path, path, arguments)) continue;
    if (call->method == method) return &*call;
    other_method = true;
  }
  if (other_method)
    context.fail(names::wrong_method,
                 fmt::format("{} is not called with {}", path, method.substr(0, 16)));
  else
    context.fail(names::no_such_call,
                 fmt::format("there is no call {}: sp-api(7) lists them", path.substr(0, 200)));
  return nullptr;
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

void run_call(const ContextPtr& context, const Call& call, const Prefixes& prefixes,
              std::string_view path, bool is_own_part) {
  const bool is_across = (prefixes.multi_cluster && !prefixes.all_clusters) || prefixes.at_owner ||
                         (!is_own_part && updates_new_snapshot(*context, call));
  // Only its own member can pass on the call of a host's token.
  if (!is_across || call.without_quorum || !context->core().options.access.links ||
      (context->caller().home != 0 && !prefixes.at_owner))
    return call.run(context);
  const auto& member = context->request().member;
  const ClusterId self = context->map().cluster.id;
  if (prefixes.at_owner)
    return run_at_owner(context, call, member && !is_own_part ? member->cluster : self);
  if (map::directory_members(context->map()).empty()) return call.run(context);
  route_call(context, call, path);
}

class ApiOverMember : public Api {
 public:
  ApiOverMember(io::Host& host, member::Member& member, ApiOptions options)
      : core_(std::make_shared<Core>(host, member, std::move(options))),
        healer_(core_),
        expiry_(core_),
        emptier_(core_),
        splitter_(core_),
        token_keeper_(core_) {}
  ~ApiOverMember() override {
    audit_unanswered();
    core_->closed = true;
    core_->drop_waits();
    core_->changes.clear();
    core_->fetches.clear();
    core_->delayed.clear();
    core_->options.usage.reset();
  }
  void handle(Request request, Callback<void(Response)> done) override {
    auto waiting = std::make_unique<std::pair<Request, Callback<void(Response)>>>(
        std::move(request), std::move(done));
    core_->host.reactor.post([this, core = core_, waiting = std::move(waiting)]() mutable {
      if (!core->closed) run(core, std::move(waiting->first), std::move(waiting->second));
    });
  }
  void follow_names(const std::vector<map::Change>& changes) override {
    core_->names.follow(core_->member.map(), changes);
    token_keeper_.follow(changes);
    system_keeper_.follow(changes);
    publisher_.follow(changes);
    guest_keeper_.follow(changes);
    export_keeper_.follow(changes);
  }
  Core& core() override { return *core_; }
  void map_changed() override {
    core_->look_at_waits();
    if (core_->options.usage) core_->options.usage->map_changed();
    splitter_.map_changed();
    healer_.map_changed();
    sealer_.map_changed();
    expiry_.map_changed();
    emptier_.map_changed();
    outdated_rows_.map_changed();
    puller_.map_changed();
  }
  void move_waits(VolumeId volume, const std::string& why) override {
    if (why.empty())
      core_->moves_waiting.erase(volume);
    else
      core_->moves_waiting[volume] = why;
  }
  std::string open_work() const override {
    if (core_->in_flight == 0 && core_->waits.empty() && core_->changes.empty()) return "";
    return fmt::format("{} requests, of which {} wait for the map, and {} changes in turn",
                       core_->in_flight, core_->waits.size(), core_->changes.size());
  }

 private:
  struct OpenChange {
    Request request;
    Callback<void(Response)> done;
  };

  // A Context does not answer once the Core is closed, so its callback cannot outlive `this`.
  void run(const std::shared_ptr<Core>& core, Request request, Callback<void(Response)> done) {
    if (!is_change(request)) return CallRunner::run(core, std::move(request), std::move(done));
    const uint64_t id = ++changes_begun_;
    open_changes_.emplace(id, OpenChange{request, std::move(done)});
    CallRunner::run(core, std::move(request), [this, id](Response response) {
      open_changes_.extract(id).mapped().done.call_once(std::move(response));
    });
  }

  // The beacons may still commit what these requests have proposed. All of them have reached their
  // call, because CallRunner::run refuses the others at once. A Context cannot write this line when
  // it is destroyed: it may outlive the Member and the log.
  void audit_unanswered() {
    for (const auto& [id, change] : open_changes_) {
      auto json = parse_json(change.request.json);
      audit_change(core_->host.log, change.request, json.ok() ? std::move(json).value() : Value(),
                   "unknown", core_->member.map().index);
    }
  }

  std::shared_ptr<Core> core_;
  std::map<uint64_t, OpenChange> open_changes_;  // without an answer, the oldest first
  uint64_t changes_begun_ = 0;
  AuditWatch audit_watch_{core_};
  Sealer sealer_{core_};
  Healer healer_;
  Expiry expiry_;
  Emptier emptier_;
  Splitter splitter_;
  TokenKeeper token_keeper_;
  SystemKeeper system_keeper_{core_};
  Publisher publisher_{core_};
  GuestKeeper guest_keeper_{core_};
  ExportKeeper export_keeper_{core_};
  OutdatedRows outdated_rows_{core_};
  Puller puller_{core_};
};

}  // namespace

CallRows calls() {
  static const std::vector<Call> table = sorted_calls();
  return table;
}

std::unique_ptr<Api> Api::make(io::Host& host, member::Member& member, ApiOptions options) {
  return std::make_unique<ApiOverMember>(host, member, std::move(options));
}

void CallRunner::run(const std::shared_ptr<Core>& core, Request request,
                     Callback<void(Response)> done, bool is_own_part) {
  const Access& access = core->options.access;
  if (request.by_default)
    request.careful = access.careful_by_default.value_or(has_careful_past(core->member.map()));
  const bool crowded = core->in_flight >= limits::api_requests_in_flight_max;
  const auto context = std::make_shared<Context>(core, std::move(request), std::move(done));
  const Request& asked = context->request_;
  const Admission admission = admission_by_map(*core, asked);
  context->caller_ = admission.caller;
  if (!admission.error.empty()) return context->fail(admission.error, admission.why);
  const bool is_multi_cluster = admission.rules == multi_cluster_rules;
  if ((is_multi_cluster || admission.rules == driver_rules) && asked.by_default)
    context->request_.careful = false;
  if (crowded)
    return context->fail(names::busy, fmt::format("{} requests are in progress: try again",
                                                  limits::api_requests_in_flight_max));
  std::string_view path = asked.path;
  if (!path.starts_with(path_prefix))
    return context->fail(names::no_such_call, fmt::format("calls are found under {}", path_prefix));
  path.remove_prefix(path_prefix.size());
  Prefixes prefixes(path, asked.member || is_own_part);
  if (is_multi_cluster && !asked.careful && !is_own_part) prefixes.multi_cluster = true;

  const Call* const found = find_call(*context, path, context->arguments_);
  if (found == nullptr) return;

  // The call of another member goes on only to the owner of its volume.
  const bool may_pass = !asked.member && access.links;
  const map::SystemMember* const other = may_pass ? prefixes.other_member(context->map()) : nullptr;
  const bool is_for_all = may_pass && prefixes.means_several(context->map());
  context->from_anyone_ = found->without_quorum && other == nullptr && !is_for_all;
  if (!context->from_anyone_ && !context->active()) {
    const map::Map& map = context->map();
    const auto& active = map.cluster.active_mgmt;
    if (active && *active != core->options.self) {
      const auto addresses = wire::addresses_of(map, *active);
      return context->fail(*error_kind(names::not_active),
                           fmt::format("management is active on node {}", active->node),
                           addresses.empty() ? "" : addresses.front().text());
    }
    return context->fail(
        names::no_quorum,
        "this management service has no lease: the beacons have no quorum, or cannot be reached");
  }
  if (const Status ours = prefixes.check_cluster(context->map()); !ours.ok() && other == nullptr)
    return context->fail(ours.error());
  context->of_all_clusters_ = prefixes.all_clusters;
  context->is_audited_ = is_change(asked);
  if (!asked.json.empty()) {
    auto json = parse_json(asked.json);
    if (!json.ok()) return context->fail(json.error());
    context->json_ = std::move(json).value();
  }
  // Only here, so that a service that is not active still passes on the requests of such a token.
  if (admission.rules == careful_rules) context->request_.careful = true;
  if (prefixes.multi_cluster && !asked.careful && !map::directory_members(context->map()).empty())
    context->json_ = without_repeated_encoding(std::move(context->json_));
  if (is_for_all) return pass_to_all(context, path);
  if (other != nullptr)
    return pass_to_member(context, *other,
                          fmt::format("{}{}", prefixes.multi_cluster ? "MultiCluster/" : "", path));
  if (refuse_call(*context, *found)) return;
  if (context->caller_.home == 0) return run_call(context, *found, prefixes, path, is_own_part);
  fetch_host_rights(context, *found, [=] { run_call(context, *found, prefixes, path, false); });
}

}  // namespace sp::api

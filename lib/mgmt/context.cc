#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "api/findings.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/doubt_rules.h"
#include "cluster/wire/route.h"
#include "mgmt/audit.h"
#include "mgmt/calls.h"
#include "mgmt/permits.h"
#include "mgmt/prefixes.h"
#include "mgmt/scope.h"
#include "mgmt/sealing.h"
#include "mgmt/system/publisher.h"
#include "mgmt/trash_watch.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto moment_max = std::chrono::seconds(5);
constexpr auto moment_pause = std::chrono::milliseconds(100);

constexpr auto claim_outlasts_timeout = std::chrono::seconds(10);
constexpr auto new_name_listed_within = std::chrono::seconds(1);

// The directory keys of the names that the command gives.
void add_name_keys(const map::Command& command, std::vector<map::DirectoryKey>& keys) {
  const auto add = [&keys](const std::string& name) {
    if (!name.empty()) keys.push_back(map::directory_key(name));
  };
  if (const auto* c = command.get_if<map::CreateVolume>()) add(c->name);
  if (const auto* c = command.get_if<map::CloneVolume>()) add(c->name);
  if (const auto* c = command.get_if<map::RestoreVolume>()) add(c->name);
  if (const auto* c = command.get_if<map::UpdateVolume>()) add(c->rename.value_or(""));
  if (const auto* c = command.get_if<map::OpenCut>())
    for (const map::OpenCut::Item& item : c->items) add(item.name);
}

// One tenant or hypervisor may hold a third of the waits, and all of them together two thirds.
bool has_used_its_waits(const Core& core, const Caller& caller) {
  if (!caller.is_confined()) return false;
  size_t own = 0, confined = 0;
  for (const Core::Wait& wait : core.waits) {
    const Caller& other = wait.context->caller();
    if (other.is_confined()) ++confined;
    if (other.tenant == caller.tenant && other.node == caller.node) ++own;
  }
  return own >= limits::api_waits_max / 3 || confined >= limits::api_waits_max * 2 / 3;
}

// Whatever the caller does not see, the error is that of a cluster without volumes.
Result<const map::Volume*> find_seen(Context& context, decltype(&find_volume) find,
                                     std::string_view name) {
  auto found = find(context.map(), context.volume_names(), name);
  if (found.ok() && context.sees((*found)->id)) return found;
  map::Map empty;
  empty.cluster.id = context.map().cluster.id;
  VolumeNames no_names;
  return find(empty, no_names, name);
}

// For people, who have just seen the name in a list of the whole system.
Result<const map::Volume*> with_extent(Context& context, Result<const map::Volume*> found) {
  if (found.ok() || found.error().code() != Code::not_found || !context.careful() ||
      context.caller().asker != 0 || !found.error().message().ends_with("does not exist") ||
      map::directory_members(context.map()).empty())
    return found;
  return Error(Code::not_found, found.error().message() +
                                    " in this member, and this request sees no other member; "
                                    "'sp-volume list' and 'sp-snap list' show where it is");
}

}  // namespace

Context::Context(std::shared_ptr<Core> core, Request request, Callback<void(Response)> done)
    : core_(std::move(core)), request_(std::move(request)), done_(std::move(done)) {
  ++core_->in_flight;
  looks_now();
}

Context::~Context() {
  --core_->in_flight;
  SP_ASSERT(!done_ || core_->closed);  // a call that forgot to answer
}

bool Core::active() const {
  if (SP_PLANTED_BUG(api_answers_while_not_active)) return member.map().index != 0;
  return in_place() && host.clock.now() < member.lease_until();
}

// The lease is for this start of the service: what an older map says of an earlier one is over.
bool Core::in_place() const {
  const map::Map& map = member.map();
  const auto& active = map.cluster.active_mgmt;
  if (!active || *active != options.self) return false;
  const auto row = map.services.find(*active);
  return row != map.services.end() && row->second.start_id == options.start_id;
}

int64_t Context::time_ms() const { return core_->time_ms(); }

int64_t Core::time_ms() const {
  const int64_t now_ms = member.time().now_ms;
  if (now_ms > 0) return now_ms;
  // A new leader does not know the time yet, and the clock of this host may be far behind.
  const auto& agreed = member.map().clocks;
  return std::max(host.clock.wall_ms(), agreed.empty() ? 0 : agreed.begin()->second.known_ms);
}

bool Context::sees(VolumeId volume) const { return is_seen_by(map(), caller_, volume); }

Result<const map::Volume*> Context::volume(std::string_view name) {
  if (caller_.is_confined()) return find_seen(*this, find_volume, name);
  return with_extent(*this, find_volume(map(), core_->names, name));
}
Result<const map::Volume*> Context::snapshot(std::string_view name) {
  if (caller_.is_confined()) return find_seen(*this, find_snapshot, name);
  auto found = with_extent(*this, find_snapshot(map(), core_->names, name));
  if (found.ok() || !name.starts_with('~') || found.error().code() != Code::not_found) return found;
  // A snapshot has one id at all sites.
  const std::vector<const map::Volume*> copies = copies_of(map(), name.substr(1));
  if (copies.size() <= 1) return copies.empty() ? found : copies.front();
  std::vector<std::string> names;
  for (const map::Volume* const copy : copies) names.push_back(shown_name(map(), *copy));
  return Error(Code::refused, fmt::format("{} snapshots are copies of {}: name one of {}",
                                          copies.size(), name, some_of(names)));
}

void Context::record_outcome(std::string_view outcome) {
  if (core_->closed) return;
  if (is_audited_) audit_change(host().log, request_, json_, outcome, map().index, caller_.name);
  if (is_audited_ || outcome == names::forbidden || outcome == names::not_authorised)
    trail_.ends(*this, outcome);
}

void Context::respond(int status, std::string body, std::string_view active) {
  if (core_->closed) return;
  SP_ASSERT(done_);
  end_turn();
  claims_.clear();
  Response response{status, std::move(body), std::string(active), careful()};
  if (!active.empty() && map().cluster.active_mgmt) {
    for (const io::Address& address : wire::addresses_of(map(), *map().cluster.active_mgmt))
      if (address.text() != active) response.active_elsewhere.push_back(address.text());
  }
  done_.call_once(std::move(response));
}

// A change that is in our map while that has us in place is in the map of whoever comes after us.
// What was only looked up has to be the newest.
void Context::reply(std::string data) {
  const bool changes = request_.method == "POST";
  const bool may = in_place() && (changes || looked_at_ < core_->member.lease_until());
  if (!may && !from_anyone_ && !SP_PLANTED_BUG(api_answers_while_not_active))
    return changes ? fail(names::timeout,
                          "this management service has ceased to be the active one meanwhile: what "
                          "was asked for may have been done; look before you ask again")
                   : fail(names::try_again,
                          "this management service has ceased to be the active one meanwhile");
  if (!note_.empty() && data.size() > 2 && data.ends_with('}'))
    data.insert(data.size() - 1, R"(,"note":)" + Json().text(note_).take());
  record_outcome("ok");
  // In place: lists have tens of megabytes.
  data.insert(0, fmt::format(R"({{"generation":{},"data":)", map().index));
  data += '}';
  if (of_all_clusters_) data = as_one_of_all(map(), data);
  if (new_keys_.empty() || core_->closed || !core_->options.access.links)
    return respond(200, std::move(data));
  // So that the caller finds its new names from other members too. It never fails for that.
  end_turn();
  core_->publisher->when_listed(
      std::move(new_keys_),
      [self = shared_from_this(), body = std::move(data)](bool) { self->respond(200, body); },
      new_name_listed_within);
}

void Context::begin_elsewhere() {
  if (!std::exchange(is_elsewhere_, true)) trail_.goes_elsewhere(*this, is_audited_);
}

// The request may have waited for other members.
void Context::run(const Call& call) {
  looks_now();
  if (active()) return call.run(shared_from_this());
  fail(names::try_again, "this management service has ceased to be the active one meanwhile");
}

void Context::if_moved(std::function<bool()> has_moved, std::function<void()> again) {
  has_moved_ = std::move(has_moved);
  route_again_ = std::move(again);
}

void Core::after(io::Duration delay, std::function<void()> work) {
  delayed.emplace_back(std::piecewise_construct, std::forward_as_tuple(host.reactor),
                       std::forward_as_tuple(std::move(work)));
  const auto at = std::prev(delayed.end());
  at->first.arm(delay, [this, at] {
    const std::function<void()> due = std::move(at->second);
    delayed.erase(at);
    due();
  });
}

void Context::end_elsewhere(Response response) {
  const auto body = response.status == 200 ? Value() : parse_json(response.body);
  const std::string error = body.ok() ? (*body)["error"]["name"].text_or_empty() : "";
  record_outcome(response.status == 200 ? "ok" : error);
  respond(response.status, std::move(response.body));
}

std::string Context::move_waits_for(VolumeId volume) const {
  const auto found = core_->moves_waiting.find(volume);
  return found == core_->moves_waiting.end() ? "" : found->second;
}

std::shared_ptr<void> Context::keep(VolumeId snapshot) const {
  core_->updating.insert(snapshot);
  return {nullptr,
          [core = core_, snapshot](void*) { core->updating.erase(core->updating.find(snapshot)); }};
}

void Context::reply_ok() { reply(fmt::format(R"({{"ok":true,"generation":{}}})", map().index)); }

void Context::fail(std::string_view name, std::string_view description) {
  const ErrorKind* kind = error_kind(name);
  SP_ASSERT(kind != nullptr);
  fail(*kind, description);
}

void Context::fail(const ErrorKind& kind, std::string_view description, std::string_view active) {
  const bool is_curable = kind.code == Code::not_found || kind.code == Code::transient;
  if (is_curable && has_moved_ && !has_changed_ && !core_->closed && has_moved_()) {
    has_moved_ = nullptr;
    claims_.clear();
    end_turn();
    return core_->after({},
                        [self = shared_from_this(), again = std::move(route_again_)] { again(); });
  }
  // The command may still be agreed.
  if (kind.code == Code::timed_out && !claims_.empty() && !core_->closed)
    core_->after(claim_outlasts_timeout, [kept = claims_] {});
  record_outcome(kind.name);
  respond(kind.http_status, error_body(kind, description, active), active);
}

void Context::count_usage(std::function<void(const Usage&)> then) {
  if (!core_->options.usage) return then({});
  core_->options.usage->ask(
      [self = shared_from_this(), then = std::move(then)](const Usage& usage) {
        self->looks_now();
        if (!self->core_->closed) then(usage);
      });
}

void Context::reports(std::function<void(Reports)> then) {
  core_->member.reports([self = shared_from_this(), then = std::move(then)](Reports reports) {
    self->looks_now();
    if (!self->core_->closed) then(std::move(reports));
  });
}

void Context::in_turn(std::function<void()> work) {
  if (SP_PLANTED_BUG(api_changes_not_in_turn)) return work();
  SP_ASSERT(!in_turn_);
  in_turn_ = true;
  core_->changes.push_back([self = shared_from_this(), work = std::move(work)] { work(); });
  if (core_->changes.size() == 1) core_->changes.front()();
}

void Context::end_turn() {
  if (!in_turn_) return;
  in_turn_ = false;
  core_->pass_turn();
}

// The next one starts in a turn of the reactor of its own, so that a long queue does not become a
// deep stack.
void Core::pass_turn() {
  host.reactor.post([core = shared_from_this()] {
    if (core->closed) return;
    core->changes.pop_front();
    if (!core->changes.empty()) core->changes.front()();
  });
}

void Context::command(const map::Command& command, std::function<void(uint64_t)> then) {
  command_or(command, std::move(then), nullptr);
}

struct Context::Proposal {
  std::optional<map::Command> again;  // kept where it may be proposed again
  std::function<void(uint64_t)> then;
  std::function<bool(const Error&)> copes;
  io::Instant until;
  TrashWatch trash;
};

void Context::command_or(const map::Command& command, std::function<void(uint64_t)> then,
                         std::function<bool(const Error&)> copes) {
  if (refuse_command(*this, command)) return;
  propose(command,
          std::make_shared<Proposal>(Proposal{
              careful() ? std::nullopt : std::optional(command), std::move(then), std::move(copes),
              host().clock.now() + moment_max, TrashWatch(map(), command)}));
}

// What is refused for a moment, as a snapshot of the volume is being taken for its move, is
// proposed again: not all drivers repeat a request. It keeps its turn meanwhile.
void Context::propose(map::Command command, const std::shared_ptr<Proposal>& proposal) {
  if (auto* const put = command.get_if<map::PutTargetHost>()) {
    const Status sealed =
        seal_host_secrets(*put, map(), core_->options.access.node_keys.get(), host().random);
    if (!sealed.ok()) {
      end_turn();
      if (!proposal->copes || !proposal->copes(sealed.error())) fail_command(sealed.error());
      return;
    }
  }
  trail_.proposes(*this, command);
  if (!map().system_members.empty()) add_name_keys(command, new_keys_);
  core_->member.command(command, [self = shared_from_this(), proposal](Result<uint64_t> result) {
    if (self->core_->closed) return;
    // A doubt lasts while another member is silent, and all other changes would wait for the turn.
    const auto would_hold_up = [&] {
      return self->in_turn_ && map::concerns_doubt(self->map(), *proposal->again);
    };
    const bool for_a_moment = !result.ok() && result.error().code() == Code::transient &&
                              proposal->again && !would_hold_up() &&
                              !(self->has_moved_ && self->has_moved_());
    if (for_a_moment && self->host().clock.now() < proposal->until && self->active() &&
        !self->waits_full() && !has_used_its_waits(*self->core_, self->caller_))
      return self->wait([] { return false; }, moment_pause,
                        [self, proposal](bool) { self->propose(*proposal->again, proposal); });
    self->end_turn();
    if (!result.ok() && proposal->copes && proposal->copes(result.error())) return;
    if (SP_PLANTED_BUG(api_calls_unknown_refused) && !result.ok())
      return self->fail(names::refused, result.error().message());
    if (!result.ok()) return self->fail_command(result.error());
    self->has_changed_ = true;
    if (const std::string gone = proposal->trash.gone(self->map()); !gone.empty()) {
      self->host().log.info(gone, {{"from", self->from()}});
      if (!self->caller_.is_confined()) self->note(gone);
    }
    proposal->then(*result);
  });
}

// A refusal tells of the state, which whoever came after us may not have heard of yet.
void Context::fail_command(const Error& error) {
  // Who asks again after a transient error would have the first part of it twice.
  if (has_changed_ && error_kind(error.code()).transient)
    return fail(names::timeout,
                "a part of the change was made, and this was not: " + error.message());
  const bool tells = error.code() != Code::transient && error.code() != Code::unreachable &&
                     error.code() != Code::timed_out;
  if (tells && !in_place() && !from_anyone_ && !SP_PLANTED_BUG(api_answers_while_not_active))
    return fail(names::try_again,
                "this management service has ceased to be the active one meanwhile, and the change "
                "was refused: nothing was changed");
  if (error.code() == Code::stale && !stale_name_.empty())
    return fail(stale_name_, error.message());
  if (error.code() == Code::no_space && !caller_.tenant.empty() && !careful())
    return fail(names::over_quota, error.message());
  fail(error);
}

void Context::confirm(uint64_t index, std::function<void()> then) {
  if (SP_PLANTED_BUG(api_answers_before_confirmed)) return then();
  core_->member.confirm(index, limits::api_confirm_timeout,
                        [self = shared_from_this(), then = std::move(then)](Status status) {
                          if (self->core_->closed) return;
                          if (!status.ok()) {
                            return self->fail(
                                names::timeout,
                                "the change is agreed, but not every server has put it in force: " +
                                    status.error().message());
                          }
                          then();
                        });
}

void Context::command_and_confirm(const map::Command& command_in) {
  command(command_in, [self = shared_from_this()](uint64_t index) {
    self->confirm(index, [self] { self->reply_ok(); });
  });
}

bool Context::may_wait() {
  if (!waits_full() && !has_used_its_waits(*core_, caller_)) return true;
  fail(names::busy,
       fmt::format("{} requests wait already: try again", core_->waits.size() + core_->passed));
  return false;
}

void Context::wait(std::function<bool()> over, io::Duration timeout,
                   std::function<void(bool)> then) {
  if (over()) return then(true);
  if (timeout <= io::Duration::zero()) return then(false);
  if (waits_full() || has_used_its_waits(*core_, caller_)) {
    return fail(names::timeout,
                fmt::format("the change is agreed, but {} requests wait already for what follows",
                            core_->waits.size()));
  }
  after_wait_ = std::move(then);
  Core::Wait wait{shared_from_this(), std::move(over),
                  std::make_unique<io::Timer>(core_->host.reactor)};
  wait.deadline->arm(std::min<io::Duration>(timeout, limits::api_wait_max), [core = core_.get(),
                                                                             self = this] {
    const auto at = std::find_if(core->waits.begin(), core->waits.end(),
                                 [self](const Core::Wait& w) { return w.context.get() == self; });
    SP_ASSERT(at != core->waits.end());
    const ContextPtr context = at->context;
    core->waits.erase(at);
    context->looks_now();
    std::exchange(context->after_wait_, nullptr)(false);
  });
  core_->waits.push_back(std::move(wait));
}

// What is to follow a wait may hold its own Context.
void Core::drop_waits() {
  for (const Wait& wait : waits) wait.context->after_wait_ = nullptr;
  waits.clear();
}

void Core::look_at_waits() {
  std::vector<ContextPtr> over;
  for (auto at = waits.begin(); at != waits.end();) {
    if (!at->over()) {
      ++at;
      continue;
    }
    over.push_back(std::move(at->context));
    at = waits.erase(at);
  }
  for (const ContextPtr& context : over) {
    context->looks_now();
    std::exchange(context->after_wait_, nullptr)(true);
  }
}

}  // namespace sp::api

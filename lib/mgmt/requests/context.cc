#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "api/findings.h"
#include "api/released_errors.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/doubt_rules.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/sealing.h"
#include "mgmt/planning/trash_watch.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/permits.h"
#include "mgmt/requests/rehearsal.h"
#include "mgmt/requests/token_watch.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto moment_max = std::chrono::seconds(5);
constexpr auto moment_pause = std::chrono::milliseconds(100);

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
  for (const Caller* const other : core.waiting) {
    if (other->is_confined()) ++confined;
    if (other->tenant == caller.tenant && other->node == caller.node) ++own;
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
  if (found.ok() || found.error().reason() != Reason::unknown_name || !context.careful() ||
      context.caller().asker != 0 || map::directory_members(context.map()).empty())
    return found;
  return Error(Code::not_found, found.error().message() +
                                    " in this member, and this request sees no other member; "
                                    "'sp-volume list' and 'sp-snap list' show where it is");
}

}  // namespace

ReplyBody::ReplyBody(Response response)
    : relayed(std::make_unique<Response>(std::move(response))) {}

Context::Context(Core& core, Request request)
    : core_(core), request_(std::move(request)), looked_at_(core.now()) {
  ++core_.in_flight;
}

Context::~Context() { --core_.in_flight; }

const map::Map& Context::map() const { return rehearsal_ ? rehearsal_->map() : core_.map(); }

const VolumeIndex& Context::index() const {
  return rehearsal_ ? rehearsal_->index() : core_.index();
}

io::Host& Context::host() { return rehearsal_ ? rehearsal_->host() : core_.host; }

VolumeNames& Context::volume_names() { return rehearsal_ ? rehearsal_->names() : core_.names; }

Status Context::begin_outside_map() {
  count_as_change();
  return rehearsal_ ? rehearsal_->end() : Status();
}

Result<uint64_t> Context::rehearse(const map::Command& command) {
  SP_TRY(const bool changes, rehearsal_->apply(command));
  if (changes) count_as_change();
  return map().index;
}

bool Context::sees(VolumeId volume) const { return is_seen_by(map(), caller_, volume); }

Result<const map::Volume*> Context::volume(std::string_view name) {
  if (caller_.is_confined()) return find_seen(*this, find_volume, name);
  return with_extent(*this, find_volume(map(), volume_names(), name));
}
Result<const map::Volume*> Context::snapshot(std::string_view name) {
  if (caller_.is_confined()) return find_seen(*this, find_snapshot, name);
  auto found = with_extent(*this, find_snapshot(map(), volume_names(), name));
  if (found.ok() || !name.starts_with('~') || found.error().code() != Code::not_found) return found;
  // A snapshot has one id at all sites.
  const std::vector<const map::Volume*> copies = copies_of(map(), name.substr(1));
  if (copies.size() <= 1) return copies.empty() ? found : copies.front();
  std::vector<std::string> names;
  for (const map::Volume* const copy : copies) names.push_back(shown_name(map(), *copy));
  return Error(Code::refused, fmt::format("{} snapshots are copies of {}: name one of {}",
                                          copies.size(), name, some_of(names)));
}

void Context::begin_elsewhere() {
  if (!std::exchange(is_elsewhere_, true)) trail_.goes_elsewhere(*this, is_audited_);
}

Task<Usage> Context::count_usage() {
  SP_AWAIT_VALUE(Usage usage, core_.count_usage());
  looked_at_ = core_.now();
  co_return usage;
}

Task<Result<Reports>> Context::reports() {
  SP_AWAIT_VALUE(Result<Reports> all, core_.reports());
  looked_at_ = core_.now();
  co_return all;
}

Task<> Context::take_turn() {
  if (SP_PLANTED_BUG(api_changes_not_in_turn)) co_return;
  SP_ASSERT(!has_turn());
  SP_AWAIT_VALUE(turn_, core_.turn.acquire());
}

Task<Result<uint64_t>> Context::agree(map::Command command) {
  if (rehearsal_) co_return rehearse(command);
  trail_.proposes(*this, command);
  if (!map().system_members.empty()) add_name_keys(command, new_keys_);
  const bool changes = tells_change_ && !has_effect_ && would_change(core_, command);
  SP_AWAIT(const uint64_t index, core_.propose(command));
  if (changes) count_as_change();
  co_return index;
}

// Not all drivers repeat a request. So a command that is refused for a moment, as while a move
// takes a snapshot of the volume, is proposed again. It keeps the turn meanwhile.
Task<Result<Context::Proposed>> Context::try_propose(map::Command command) {
  const io::AtExit give_back([this] { end_turn(); });
  if (faults_) SP_CO_CHECK(faults_->finish());
  SP_CO_CHECK(check_command(*this, command));
  const TrashWatch trash(map(), command);
  TokenWatch token(*this, command);
  const io::Instant deadline = core_.now() + moment_max;
  while (true) {
    map::Command attempt = command;
    if (auto* const put = attempt.get_if<map::PutTargetHost>()) {
      const Status sealed =
          seal_host_secrets(*put, map(), core_.options.access.node_keys.get(), host().random);
      if (!sealed.ok()) co_return Proposed{0, sealed.error()};
    }
    SP_AWAIT_VALUE(const Result<uint64_t> index, agree(std::move(attempt)));
    if (index.ok()) {
      has_changed_ = true;
      if (const std::string gone = trash.gone(map()); !gone.empty()) {
        host().log.info(gone, {{"from", from()}});
        if (!caller_.is_confined()) note(gone);
      }
      SP_AWAIT_DONE(token.record());
      co_return Proposed{*index};
    }
    // A doubt lasts while another member is silent, and all other changes would wait for the turn.
    const bool is_brief = index.error().code() == Code::transient && !careful() && !rehearsal_ &&
                          !(has_turn() && map::concerns_doubt(map(), command)) &&
                          !(is_obsolete && is_obsolete());
    if (!is_brief || core_.now() >= deadline || !core_.active() || !may_wait())
      co_return Proposed{0, index.error()};
    SP_AWAIT_CHECK(wait([] { return false; }, moment_pause));
  }
}

Task<Result<uint64_t>> Context::propose(map::Command command) {
  SP_AWAIT(const Proposed proposed, try_propose(std::move(command)));
  if (proposed.refusal) co_return explain(*proposed.refusal);
  co_return proposed.index;
}

Error Context::explain(const Error& refusal) const {
  const Code code = refusal.code();
  if (SP_PLANTED_BUG(api_calls_unknown_refused)) return {Code::refused, refusal.message()};
  // A caller that repeats the request after a transient error would get its first part twice.
  if (has_changed_ && error_kind(code).transient)
    return {Code::timed_out,
            "a part of the change was made, and this was not: " + refusal.message()};
  // A refusal reveals a state that the next active service may not have heard of yet.
  const bool reveals =
      code != Code::transient && code != Code::unreachable && code != Code::timed_out;
  if (reveals && !core_.in_place() && !from_anyone_ &&
      !SP_PLANTED_BUG(api_answers_while_not_active))
    return {Code::transient,
            "this management service has ceased to be the active one meanwhile, and the change "
            "was refused: nothing was changed"};
  if (code == Code::stale && !stale_name_.empty())
    return error_named(stale_name_, refusal.message());
  if (code == Code::no_space && !caller_.tenant.empty() && !careful())
    return error_named(names::over_quota, refusal.message());
  return Error(refusal).because(reason_of_released(refusal));
}

Task<Status> Context::confirm(uint64_t index) {
  if (rehearsal_ || SP_PLANTED_BUG(api_answers_before_confirmed)) co_return {};
  SP_AWAIT_VALUE(const Status status, core_.confirm(index, limits::api_confirm_timeout));
  if (status.ok()) co_return {};
  co_return Error(Code::timed_out,
                  "the change is agreed, but not every server has put it in force: " +
                      status.error().message());
}

Reply Context::commit(map::Command command) {
  SP_AWAIT_CHECK(propose(std::move(command)));
  co_return ok();
}

Reply Context::commit_and_confirm(map::Command command) {
  SP_AWAIT(const uint64_t index, propose(std::move(command)));
  SP_AWAIT_CHECK(confirm(index));
  co_return ok();
}

Task<Status> Context::put_pairs(std::string bucket, std::map<std::string, std::string> pairs) {
  if (!map().buckets.contains(bucket)) {
    SP_AWAIT(const Proposed created, try_propose(map::CreateBucket{bucket}));
    if (created.refusal && created.refusal->code() != Code::exists)
      co_return explain(*created.refusal);
  }
  SP_AWAIT_CHECK(propose(map::SetBucket{bucket, std::nullopt, std::move(pairs)}));
  co_return {};
}

bool Context::may_wait() const {
  return core_.waiting.size() + core_.passed < limits::api_waits_max &&
         !has_used_its_waits(core_, caller_);
}

Status Context::check_may_wait() const {
  if (may_wait()) return {};
  return error_named(names::busy, fmt::format("{} requests wait already: try again",
                                              core_.waiting.size() + core_.passed));
}

Task<Result<bool>> Context::wait(std::function<bool()> holds, io::Duration timeout) {
  if (holds()) co_return true;
  if (timeout <= io::Duration::zero()) co_return false;
  if (rehearsal_ && rehearsal_->has_begun()) co_return rehearsal_->end();
  if (!may_wait())
    co_return Error(
        Code::timed_out,
        fmt::format("the change is agreed, but {} requests wait already for what follows",
                    core_.waiting.size()));
  const auto place = core_.waiting.insert(core_.waiting.end(), &caller_);
  const io::AtExit leave([this, place] { core_.waiting.erase(place); });
  timeout = std::min<io::Duration>(timeout, limits::api_wait_max);
  SP_AWAIT_VALUE(const bool is_met, core_.until(std::move(holds), timeout));
  looked_at_ = core_.now();
  co_return is_met;
}

Call::Call(const CallInfo& info, Reply (*handler)(Context&))
    : CallInfo(info), handler_(reinterpret_cast<Handler>(handler)) {}

Call::Call(const CallInfo& info, Handler handler, Visit visit_in)
    : CallInfo(info), handler_(handler), visit_(visit_in) {
  Schema describer(members);
  (void)visit_(describer, nullptr, nullptr);
}

Call Call::or_existing(Call compare) && {
  SP_ASSERT(compare.path == path);
  compare_ = std::make_shared<const Call>(std::move(compare));
  return std::move(*this);
}

bool Call::has_preview() const {
  return std::ranges::count(members, std::string_view("dryRun"), &MemberInfo::key) != 0;
}

Reply Call::run(Context& context) const {
  return compare_ && context.is_exist_ok_ ? run_unless_existing(this, context)
                                          : run_handler(context);
}

// Another request may create the object between the comparison and the command.
Reply Call::run_unless_existing(const Call* call, Context& context) {
  const auto finds_nothing = [](const Result<ReplyBody>& reply) {
    return reply.ok() && reply->data == nothing_exists;
  };
  SP_AWAIT_VALUE(auto before, call->compare_->run_handler(context));
  if (!finds_nothing(before)) co_return before;
  SP_AWAIT_VALUE(auto created, call->run_handler(context));
  if (created.ok() || created.error().code() != Code::exists) co_return created;
  context.end_turn();
  SP_AWAIT_VALUE(auto after, call->compare_->run_handler(context));
  if (finds_nothing(after)) co_return created;
  co_return after;
}

Reply Call::run_handler(Context& context) const {
  context.looked_at_ = context.core_.now();
  if (visit_ == nullptr) return reinterpret_cast<Reply (*)(Context&)>(handler_)(context);
  static const Value no_body;
  const bool has_body = !std::ranges::all_of(members, &std::string_view::empty, &MemberInfo::key);
  Schema reader(context.faults_.emplace(has_body ? context.json_ : no_body), context.arguments_,
                context.careful());
  return visit_(reader, handler_, &context);
}

}  // namespace sp::mgmt

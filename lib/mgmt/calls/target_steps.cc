#include "mgmt/calls/target_steps.h"

#include <algorithm>
#include <utility>

#include "api/fields.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/scope.h"

namespace sp::mgmt {

namespace {

constexpr auto targets_follow_within = std::chrono::seconds(10);
constexpr auto reports_looked_at_every = std::chrono::milliseconds(40);

Task<Result<Context::Proposed>> try_target_step(Context& context, TargetStep& step) {
  if (!context.has_turn()) SP_AWAIT_DONE(context.take_turn());
  const Decision decision = step.decide(context);
  if (!decision.ok()) co_return Context::Proposed{0, decision.error()};
  if (!decision->has_value()) co_return Context::Proposed{};
  SP_AWAIT_RETURN(context.try_propose(**decision));
}

bool targets_have_followed(const map::Map& map, uint64_t index,
                           const std::vector<VolumeId>& volumes, const TargetReports& reports) {
  for (const auto& [id, service] : map.services) {
    if (!service.up || !map::protocol_of(service)) continue;
    const auto report = reports.all().find(client_of(id.node, id.instance));
    if (report == reports.all().end() || report->second->fenced_index < index) return false;
  }
  return std::ranges::all_of(volumes, [&](VolumeId volume) {
    const auto remote = map.remote_exports.find(volume);
    if (remote != map.remote_exports.end() &&
        (remote->second.is_ended ||
         (remote->second.granted == 0 && map::owner_of(map, volume) != 0)))
      return false;
    const ClientId owner = map::owner_of(map, volume);
    return owner == 0 || reports.serves(owner, volume);
  });
}

}  // namespace

TargetStep step_of(const map::Command& command) {
  return {[command](Context&) { return decided(command); }};
}

Task<Result<Reports>> apply_target_change(Context& context, TargetChange change) {
  SP_CO_CHECK(context.check_may_wait());
  for (TargetStep& step : change.steps) {
    SP_AWAIT(const Context::Proposed proposed, try_target_step(context, step));
    if (!proposed.refusal) continue;
    const Error error =
        step.what.empty() ? *proposed.refusal : Error(*proposed.refusal).with(step.what);
    if (!context.has_changed()) co_return context.explain(error);
    if (change.undo) {
      SP_AWAIT(const Context::Proposed undone, context.try_propose(*change.undo));
      if (!undone.refusal) co_return context.explain(error);
    }
    co_return context.explain(
        Error(error.code(), error.message() + "; what came before it was done"));
  }
  context.end_turn();
  SP_AWAIT_CHECK(context.confirm(context.map().index));
  const auto have_followed = [&, index = context.map().index](const TargetReports& reports) {
    return targets_have_followed(context.map(), index, change.volumes, reports);
  };
  SP_AWAIT_RETURN(watch_targets(context, targets_follow_within, have_followed));
}

Reply commit_target_change(Context& context, TargetChange change) {
  SP_AWAIT_CHECK(apply_target_change(context, std::move(change)));
  co_return context.ok();
}

Task<Result<Reports>> watch_targets(Context& context, io::Duration timeout,
                                    std::function<bool(const TargetReports&)> holds) {
  const io::Instant deadline = context.core().now() + timeout;
  while (true) {
    SP_AWAIT_VALUE(Result<Reports> reports, context.reports());
    if (!reports.ok()) reports = Reports();
    if (holds(TargetReports(context.map(), *reports)) || context.core().now() >= deadline)
      co_return reports;
    SP_AWAIT_CHECK(context.wait([] { return false; }, reports_looked_at_every));
  }
}

Result<const map::Volume*> volume_or_snapshot(Context& context, const std::string& name) {
  auto volume = context.volume(name);
  if (volume.ok()) return volume;
  auto snapshot = context.snapshot(name);
  const bool is_meant = snapshot.ok() || snapshot.error().code() == Code::transient ||
                        name.find('@') != std::string::npos;
  return is_meant ? snapshot : volume;
}

Result<VolumeId> export_key_named(Context& context, const std::string& name) {
  const map::Map& map = context.map();
  const auto here = volume_or_snapshot(context, name);
  const VolumeId key = here.ok() ? map::export_key(map, (*here)->id) : 0;
  if (map.exports.contains(key) || map.shares.contains(key)) return key;
  const auto id = parse_global_id(name);
  VolumeId meant = 0;
  for (const auto& [other, row] : map.remote_exports) {
    const bool is_meant = id ? *id == map::GlobalId{row.born_in, row.born_as}
                             : !here.ok() && !name.empty() && row.name == name;
    if (!is_meant || row.serial != 0 || row.is_ended || !holds_export(map, context.caller(), other))
      continue;
    if (std::exchange(meant, other) != 0)
      return Error(Code::refused, "several exported volumes in other members are named '" + name +
                                      "': use the id");
  }
  if (meant != 0) return meant;
  if (!here.ok()) return here.error();
  return key;
}

}  // namespace sp::mgmt

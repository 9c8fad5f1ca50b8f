#include "mgmt/target_steps.h"

#include <algorithm>
#include <utility>

#include "api/fields.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/scope.h"

namespace sp::api {

namespace {

constexpr auto targets_follow_within = std::chrono::seconds(10);
constexpr auto reports_looked_at_every = std::chrono::milliseconds(40);

struct StepsRun {
  ContextPtr context;
  Steps steps;
  std::function<void()> then;
  size_t next = 0;
  bool has_changed = false;
};
using StepsRunPtr = std::shared_ptr<StepsRun>;

void stop_steps(const StepsRunPtr& run, const Error& error) {
  const std::string& what = run->steps.list[run->next].what;
  const Error named = what.empty() ? error : Error(error).with(what);
  const Error partial(named.code(), named.message() + "; what came before it was done");
  Context& context = *run->context;
  if (!run->has_changed) return context.fail_command(named);
  if (!run->steps.undo) return context.fail_command(partial);
  context.command_or(
      *run->steps.undo, [run, named](uint64_t) { run->context->fail_command(named); },
      [run, partial](const Error&) {
        run->context->fail_command(partial);
        return true;
      });
}

void take_steps(const StepsRunPtr& run) {
  run->context->in_turn([run] {
    Context& context = *run->context;
    for (; run->next < run->steps.list.size(); ++run->next) {
      const Decision decision = run->steps.list[run->next].decide(context);
      if (!decision.ok()) return stop_steps(run, decision.error());
      if (!decision->has_value()) continue;
      return context.command_or(
          **decision,
          [run](uint64_t) {
            run->has_changed = true;
            ++run->next;
            take_steps(run);
          },
          [run](const Error& error) {
            stop_steps(run, error);
            return true;
          });
    }
    context.end_turn();
    context.confirm(context.map().index, run->then);
  });
}

struct ReportsWatch {
  io::Instant until;
  std::function<bool(const TargetReports&)> over;
  WithReports then;
};

void look_at_reports(const ContextPtr& context, const std::shared_ptr<ReportsWatch>& watch) {
  context->reports([context, watch](Context::Reports reports) {
    if (!reports.ok()) reports = std::vector<member::ServiceReport>();
    const TargetReports targets(context->map(), *reports);
    if (watch->over(targets) || context->host().clock.now() >= watch->until)
      return watch->then(targets);
    context->wait([] { return false; }, reports_looked_at_every,
                  [context, watch](bool) { look_at_reports(context, watch); });
  });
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

void run_steps(const ContextPtr& context, Steps steps, std::vector<VolumeId> volumes,
               WithReports then) {
  if (!context->may_wait()) return;
  const auto wait = [context, volumes = std::move(volumes), then = std::move(then)] {
    await_targets(context, volumes, then);
  };
  take_steps(std::make_shared<StepsRun>(StepsRun{context, std::move(steps), wait}));
}

void await_targets(const ContextPtr& context, std::vector<VolumeId> volumes, WithReports then) {
  watch_targets(
      context, targets_follow_within,
      [context, index = context->map().index, volumes = std::move(volumes)](const auto& reports) {
        return targets_have_followed(context->map(), index, volumes, reports);
      },
      std::move(then));
}

void watch_targets(const ContextPtr& context, io::Duration patience,
                   std::function<bool(const TargetReports&)> over, WithReports then) {
  look_at_reports(
      context, std::make_shared<ReportsWatch>(ReportsWatch{context->host().clock.now() + patience,
                                                           std::move(over), std::move(then)}));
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

}  // namespace sp::api

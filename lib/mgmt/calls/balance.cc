// Calls that even out how full disks are (map/balance.h), and those that show what moves. A plan is
// not kept: who looks at one and wants just that gives it back.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/disks.h"
#include "cluster/map/band_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/balance_view.h"
#include "mgmt/planning/erasure.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/requests/space_check.h"

namespace sp::mgmt {

namespace {

constexpr size_t sets_a_command = 64;

using Sets = std::vector<map::SetTarget>;

// What is stored, and how full the disks are.
struct BalanceInput {
  Usage usage;
  Reports reports;
};

Task<Result<BalanceInput>> measure(Context& context) {
  BalanceInput input;
  SP_AWAIT(input.usage, count_all_usage(context));
  SP_AWAIT(input.reports, context.reports());
  const map::Map& map = context.map();
  input.usage.sets = bytes_that_move(map, codings_of(map, input.reports), input.usage, false);
  co_return std::move(input);
}

map::BalancePlan new_balance_plan(const map::Map& map, const BalanceInput& input,
                                  const std::string& template_name = "") {
  const auto& [usage, reports] = input;
  map::BalanceRequest request;
  request.sets = usage.sets;
  for (const auto& [id, disk] : map.disks)
    if (const map::DiskFill fill = fill_of(reports, id); fill.capacity > 0)
      request.disks[id] = fill;
  for (const auto& [id, bytes] : Forecast(map, reports, &usage).beside_copies())
    if (request.disks.contains(id)) request.disks[id].used += bytes;
  for (const auto& [group, figures] : codings_of(map, reports))
    if (figures.known)
      request.columns[group] = (figures.coded + figures.wasted) / map.groups.at(group).set_count;
  request.template_name = template_name;
  request.fill_percent_max = limits::fill_percent_planned;
  return map::plan_balance(map, request);
}

// Piece by piece: a set that has changed since ends it, and the answer says so.
// With the plan, the caller can tell later whether the moves were completed or cancelled.
std::string applied_json(const map::Map& map, const Sets& sets) {
  Json json;
  json.begin_object().put_boolean("ok", true).put_number("generation", map.index);
  json.put_number("sets", sets.size()).key("plan").begin_array();
  for (const map::SetTarget& one : sets)
    json.raw(encode(PlannedSet{one.set.group, one.set.index, one.before, one.after}));
  return json.end_array().end_object().take();
}

Reply retarget(Context& context, Sets sets, bool with_plan = false) {
  for (size_t from = 0; from < sets.size(); from += sets_a_command) {
    const auto piece = std::span(sets).subspan(from, std::min(sets_a_command, sets.size() - from));
    SP_AWAIT_CHECK(context.propose(map::RetargetSets{Sets(piece.begin(), piece.end())}));
  }
  if (with_plan) co_return applied_json(context.map(), sets);
  co_return encode(SetsRetargeted{{context.map().index}, sets.size()});
}

Status finish_with_template(Fields& faults, const map::Map& map, const std::string& name) {
  if (!name.empty() && !map.templates.contains(name))
    faults.missing(fmt::format("template '{}' does not exist", name.substr(0, 200)));
  return faults.finish();
}

// What makes no sense is left out here, and refused by the command.
Rearrangement rearrangement_of(const map::Map& map, const Sets& sets) {
  Rearrangement change;
  for (const map::SetTarget& set : sets) {
    if (!map::is_column(set.set)) {
      if (map.sets.contains(set.set)) change.sets[set.set] = set.after;
      continue;
    }
    const map::Coding* const coding = map::coding_of(map, set.set.group);
    if (coding == nullptr || set.after.size() != 1) continue;
    const map::Column column = map::column_stored_as(set.set, coding->data);
    const map::Band* const band = map::band_of(map, column.band);
    if (band == nullptr) continue;
    const DiskId to = set.after.front();
    change.columns.try_emplace(band->id, band->wanted).first->second[column.position] = to;
    if (column.position >= coding->data) continue;
    const SetId led = map::set_of_band(band->id, coding->data, column.position);
    std::vector<DiskId> target = map.sets.at(led).target;
    if (std::ranges::count(target, to) == 0) target.front() = to;
    change.sets[led] = std::move(target);
  }
  return change;
}

Reply apply_sets(Context& context, Sets sets) {
  SpaceCheck check{.refusal = "this plan does not fit", .needs_all = true};
  check.judge = [&sets](Forecast& forecast, const map::Map& map) -> Status {
    const Status fits = forecast.check_bytes(rearrangement_of(map, sets));
    if (fits.ok()) return {};
    return Error(Code::refused, fits.error().message() + "; make another plan");
  };
  check.may_be_forced = false;
  SP_AWAIT_CHECK(check_space(context, check));
  SP_AWAIT_RETURN(retarget(context, std::move(sets), true));
}

// A plan that is made here counts what is under way by itself.
Reply apply_new_plan(Context& context, std::string template_name, bool with_plan) {
  SP_AWAIT(const BalanceInput input, measure(context));
  SP_AWAIT_DONE(context.take_turn());
  SP_AWAIT_RETURN(
      retarget(context, new_balance_plan(context.map(), input, template_name).sets, with_plan));
}

GroupId group_of(const map::Map& map, const std::string& template_name) {
  const auto row = map.templates.find(template_name);
  return row == map.templates.end() ? GroupId{0} : row->second.group;
}

Reply balance_plan(Context& context, SpBalancePlan request, Fields& faults) {
  SP_CO_CHECK(finish_with_template(faults, context.map(), request.template_name));
  SP_AWAIT(const BalanceInput input, measure(context));
  Json json;
  put_plan(json, context.map(), new_balance_plan(context.map(), input, request.template_name));
  co_return json.take();
}

Reply balance_apply(Context& context, SpBalanceApply request, Fields& faults) {
  const bool has_plan = !request.sets.received.is_null();
  const auto plan = decode<std::vector<PlannedSet>>(request.sets.received);
  if (has_plan && !plan.ok())
    faults.fault("sets: each has the members group, set, before and after");
  SP_CHECK(finish_with_template(faults, context.map(), request.template_name));
  if (!has_plan) return apply_new_plan(context, request.template_name, true);
  Sets sets;
  for (const PlannedSet& one : *plan) sets.push_back({{one.group, one.set}, one.before, one.after});
  return apply_sets(context, std::move(sets));
}

Reply balance_cancel(Context& context, SpBalanceCancel request, Fields& faults) {
  const map::Map& map = context.map();
  SP_CHECK(finish_with_template(faults, map, request.template_name));
  return retarget(context, map::stop_moves(map, group_of(map, request.template_name)));
}

Reply balance_status(Context& context) {
  SP_AWAIT(const BalanceInput input, measure(context));
  Json json;
  put_moving(json, context.map(), input.usage.sets);
  co_return json.take();
}

// "auto": placement follows disks that come and go by itself, and nothing else does.
Reply balancer_status(Context& context) {
  const auto answer = [](std::string_view status) {
    return fmt::format(R"({{"auto":false,"status":"{}"}})", status);
  };
  if (!map::stop_moves(context.map(), 0).empty()) co_return answer("commiting");
  BalanceInput input;
  SP_AWAIT_VALUE(input.usage, context.count_usage());
  if (!input.usage.missing.empty()) co_return answer("blocked");
  SP_AWAIT(input.reports, context.reports());
  co_return answer(new_balance_plan(context.map(), input).sets.empty() ? "nothing to do" : "ready");
}

// A plan is made whenever somebody asks, so there is nothing to start.
Reply balancer_command(Context& context, VolumeBalancerStatus request) {
  if (request.command == "commit") return apply_new_plan(context, "", false);
  if (request.command == "stop") return retarget(context, map::stop_moves(context.map(), 0));
  return context.ok();
}

Reply relocator_status(Context& context) {
  const map::Map& map = context.map();
  const std::set<GroupId> moving = groups_moving(map);
  const auto volumes = std::count_if(map.volumes.begin(), map.volumes.end(), [&](const auto& row) {
    return moving.contains(row.second.group) && is_shown(map, row.first);
  });
  Json json;
  json.begin_object().put("status", "on");
  json.put_number("volumesToRelocate", static_cast<uint64_t>(volumes)).end_object();
  return json.take();
}

// What each disk has and will have: once all that is under way has arrived, or by a plan of now.
Reply reply_disks(Context& context, bool by_plan, VolumeId volume) {
  SP_AWAIT(const BalanceInput input, measure(context));
  const Sets sets = by_plan ? new_balance_plan(context.map(), input).sets : Sets();
  Json json;
  put_disk_targets(json, context.map(), input.reports, input.usage, sets, volume);
  co_return json.take();
}

Reply reply_disks_of(Context& context, bool by_plan, bool snapshot) {
  const std::string& name = context.argument(0);
  SP_TRY(const map::Volume* found, snapshot ? context.snapshot(name) : context.volume(name));
  return reply_disks(context, by_plan, found->id);
}

Reply reply_sets_of(Context& context, bool snapshot) {
  const std::string& name = context.argument(0);
  SP_CO_TRY(const map::Volume* found, snapshot ? context.snapshot(name) : context.volume(name));
  const VolumeId id = found->id;
  SP_AWAIT(const BalanceInput input, measure(context));
  const map::Map& map = context.map();
  const auto volume = map.volumes.find(id);
  if (volume == map.volumes.end()) co_return Error(Code::not_found, "it was deleted meanwhile");
  Json json;
  put_balanced_volume(json.begin_object(), map, volume->second, new_balance_plan(map, input).sets,
                      true);
  co_return json.end_object().take();
}

Reply balancer_volumes(Context& context) {
  SP_AWAIT(const BalanceInput input, measure(context));
  const map::Map& map = context.map();
  const Sets sets = new_balance_plan(map, input).sets;
  Json json;
  json.begin_array();
  for (const auto& [id, volume] : map.volumes) {
    if (!is_shown(map, id)) continue;
    put_balanced_volume(json.begin_object(), map, volume, sets, false);
    json.end_object();
  }
  co_return json.end_array().take();
}

Reply balancer_disks(Context& context) { return reply_disks(context, true, 0); }
Reply balancer_volume_disks(Context& context) { return reply_disks_of(context, true, false); }
Reply balancer_snapshot_disks(Context& context) { return reply_disks_of(context, true, true); }
Reply balancer_volume_sets(Context& context) { return reply_sets_of(context, false); }
Reply balancer_snapshot_sets(Context& context) { return reply_sets_of(context, true); }
Reply relocator_disks(Context& context) { return reply_disks(context, false, 0); }
Reply relocator_volume_disks(Context& context) { return reply_disks_of(context, false, false); }
Reply relocator_snapshot_disks(Context& context) { return reply_disks_of(context, false, true); }

}  // namespace

CallRows balance_calls() {
  return {
      balance_plan,
      balance_apply,
      balance_cancel,
      {{"GET", "SpBalanceStatus", "Report the copies that are being moved.", needs(Role::viewer)},
       balance_status},
      {{"GET", "VolumeBalancerStatus", "Report whether a new balancing plan would move anything.",
        needs(Role::viewer)},
       balancer_status},
      balancer_command,
      {{"GET", "VolumeBalancerVolumesStatus",
        "List the volumes, and report for each whether a new balancing plan would move its copies.",
        needs(Role::viewer)},
       balancer_volumes},
      {{"GET", "VolumeBalancerDisksList",
        "Report what each disk holds, and what it would hold after a new balancing plan.",
        needs(Role::viewer)},
       balancer_disks},
      {{"GET", "VolumeBalancerVolumeDisks/{volume}",
        "Like VolumeBalancerDisksList, for one volume.", needs(Role::viewer)},
       balancer_volume_disks},
      {{"GET", "VolumeBalancerSnapshotDisks/{snapshot}",
        "Like VolumeBalancerDisksList, for one snapshot.", needs(Role::viewer)},
       balancer_snapshot_disks},
      {{"GET", "VolumeBalancerVolumeDiskSets/{volume}",
        "List the current disk sets of a volume (the groups of disks that hold its copies), and "
        "its "
        "disk sets after a new balancing plan.",
        needs(Role::viewer)},
       balancer_volume_sets},
      {{"GET", "VolumeBalancerSnapshotDiskSets/{snapshot}",
        "Like VolumeBalancerVolumeDiskSets, for a snapshot.", needs(Role::viewer)},
       balancer_snapshot_sets},
      {{"GET", "VolumeRelocatorStatus", "Report how many volumes have copies that are being moved.",
        needs(Role::viewer)},
       relocator_status},
      {{"GET", "VolumeRelocatorDisksList",
        "Report what each disk holds, and what it will hold when all moving copies have arrived.",
        needs(Role::viewer)},
       relocator_disks},
      {{"GET", "VolumeRelocatorVolumeDisks/{volume}",
        "Like VolumeRelocatorDisksList, for one volume.", needs(Role::viewer)},
       relocator_volume_disks},
      {{"GET", "VolumeRelocatorSnapshotDisks/{snapshot}",
        "Like VolumeRelocatorDisksList, for one snapshot.", needs(Role::viewer)},
       relocator_snapshot_disks}};
}

}  // namespace sp::mgmt

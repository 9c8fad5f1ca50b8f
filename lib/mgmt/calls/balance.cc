// Calls that even out how full disks are (map/balance.h), and those that show what moves. A plan is
// not kept: who looks at one and wants just that gives it back.
#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "api/fields.h"
#include "cluster/map/band_rules.h"
#include "mgmt/balance_view.h"
#include "mgmt/calls/drain.h"
#include "mgmt/erasure.h"
#include "mgmt/space_check.h"
#include "mgmt/status/planned_warnings.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

constexpr size_t sets_a_command = 64;

using Sets = std::vector<map::SetTarget>;

// What is stored and how full disks are, then `then`; or the request has failed.
void measure(const ContextPtr& context,
             std::function<void(const Usage&, const std::vector<member::ServiceReport>&)> then) {
  context->count_usage([context, then = std::move(then)](const Usage& usage) {
    if (!usage.missing.empty())
      return context->fail(names::try_again, "not everything can be counted now: " + usage.missing);
    context->reports([context, usage, then](Context::Reports reports) {
      if (!reports.ok()) return context->fail(reports.error());
      Usage of_copies = usage;
      of_copies.sets =
          bytes_that_move(context->map(), codings_of(context->map(), *reports), usage, false);
      then(of_copies, *reports);
    });
  });
}

map::BalanceRequest request_of(const map::Map& map, const Usage& usage,
                               const std::vector<member::ServiceReport>& reports,
                               const std::string& template_name) {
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
  request.fill_percent_max = fill_percent_planned;
  return request;
}

// Piece by piece: a set that has changed since ends it, and the answer says so.
void retarget(const ContextPtr& context, const std::shared_ptr<const Sets>& sets, size_t from,
              const std::function<void()>& then) {
  if (from >= sets->size()) return then();
  map::RetargetSets command;
  const size_t to = std::min(from + sets_a_command, sets->size());
  command.sets.assign(sets->begin() + static_cast<ptrdiff_t>(from),
                      sets->begin() + static_cast<ptrdiff_t>(to));
  context->command(command,
                   [context, sets, to, then](uint64_t) { retarget(context, sets, to, then); });
}

void reply_moved(const ContextPtr& context, Sets sets) {
  const auto all = std::make_shared<const Sets>(std::move(sets));
  retarget(context, all, 0, [context, all] {
    Json json;
    json.begin_object().put_boolean("ok", true);
    json.put_number("generation", context->map().index).put_number("sets", all->size());
    context->reply(json.end_object().take());
  });
}

// "template": only its sets. False: the request has failed.
bool take_template(Context& context, Fields& fields, std::string& name) {
  name = fields.text("template").value_or("");
  if (!name.empty() && !context.map().templates.contains(name))
    fields.missing(fmt::format("template '{}' does not exist", name.substr(0, 200)));
  const Status status = fields.finish();
  if (!status.ok()) context.fail(status.error());
  return status.ok();
}

std::vector<DiskId> disks_in(const Value& list) {
  std::vector<DiskId> disks;
  for (const Value& one : list.elements())
    disks.push_back(static_cast<DiskId>(one.integer_or_zero()));
  return disks;
}

// As balance_plan has shown them.
Sets sets_in(Fields& fields) {
  Sets sets;
  const Value* const given = fields.find("sets");
  if (given == nullptr) return sets;
  for (const Value& one : given->elements()) {
    const auto group = parse_number(one["group"].text_or_empty(), UINT16_MAX);
    const auto index = parse_number(one["set"].text_or_empty(), UINT16_MAX);
    if (!group.ok() || !index.ok()) {
      fields.fault("sets: each has the members group, set, before and after");
      break;
    }
    sets.push_back({{static_cast<GroupId>(*group), static_cast<uint16_t>(*index)},
                    disks_in(one["before"]),
                    disks_in(one["after"])});
  }
  return sets;
}

// What makes no sense is left out here, and refused by the command.
Rearrangement rearrangement_of(const map::Map& map, const Sets& sets) {
  Rearrangement change;
  for (const map::SetTarget& set : sets) {
    if (!map::is_column(set.set)) {
      change.sets[set.set] = set.after;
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

void apply_sets(const ContextPtr& context, const Sets& sets) {
  SpaceCheck check{.refusal = "this plan does not fit", .needs_all = true};
  check.judge = [sets](Forecast& forecast, const map::Map& map) -> Status {
    const Status fits = forecast.check_bytes(rearrangement_of(map, sets));
    if (fits.ok()) return {};
    return Error(Code::refused, fits.error().message() + "; make another plan");
  };
  check.may_be_forced = false;
  check_space(context, check, [context, sets] { reply_moved(context, sets); });
}

// A plan that is made here counts what is under way by itself.
void apply_plan(const ContextPtr& context, const std::string& template_name, const Sets& sets) {
  if (!sets.empty()) return apply_sets(context, sets);
  measure(context, [context, template_name](const Usage& usage, const auto& reports) {
    context->in_turn([context, template_name, usage, reports] {
      const map::Map& map = context->map();
      reply_moved(context,
                  map::plan_balance(map, request_of(map, usage, reports, template_name)).sets);
    });
  });
}

GroupId group_of(const map::Map& map, const std::string& template_name) {
  const auto row = map.templates.find(template_name);
  return row == map.templates.end() ? GroupId{0} : row->second.group;
}

void balance_plan(const ContextPtr& context) {
  Fields fields(context->json());
  std::string name;
  if (!take_template(*context, fields, name)) return;
  measure(context, [context, name](const Usage& usage, const auto& reports) {
    const map::Map& map = context->map();
    Json json;
    put_plan(json, map, map::plan_balance(map, request_of(map, usage, reports, name)));
    context->reply(json.take());
  });
}

void balance_apply(const ContextPtr& context) {
  Fields fields(context->json());
  const Sets sets = sets_in(fields);
  std::string name;
  if (take_template(*context, fields, name)) apply_plan(context, name, sets);
}

void balance_cancel(const ContextPtr& context) {
  Fields fields(context->json());
  std::string name;
  if (!take_template(*context, fields, name)) return;
  reply_moved(context, map::stop_moves(context->map(), group_of(context->map(), name)));
}

void balance_status(const ContextPtr& context) {
  measure(context, [context](const Usage& usage, const auto&) {
    Json json;
    put_moving(json, context->map(), usage.sets);
    context->reply(json.take());
  });
}

// "auto": placement follows disks that come and go by itself, and nothing else does.
void balancer_status(const ContextPtr& context) {
  const auto answer = [context](std::string_view status) {
    Json json;
    context->reply(
        json.begin_object().put_boolean("auto", false).put("status", status).end_object().take());
  };
  if (!map::stop_moves(context->map(), 0).empty()) return answer("commiting");
  context->count_usage([context, answer](const Usage& usage) {
    if (!usage.missing.empty()) return answer("blocked");
    context->reports([context, answer, usage](Context::Reports reports) {
      if (!reports.ok()) return context->fail(reports.error());
      const auto plan =
          map::plan_balance(context->map(), request_of(context->map(), usage, *reports, ""));
      answer(plan.sets.empty() ? "nothing to do" : "ready");
    });
  });
}

// A plan is made whenever somebody asks, so there is nothing to start.
void balancer_command(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("cmd");
  const std::string command = fields.text("cmd").value_or("");
  if (command != "start" && command != "stop" && command != "commit")
    fields.fault("cmd must be start, stop or commit");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (command == "commit") return apply_plan(context, "", {});
  if (command == "stop") return reply_moved(context, map::stop_moves(context->map(), 0));
  context->reply_ok();
}

void relocator_status(const ContextPtr& context) {
  const map::Map& map = context->map();
  const std::set<GroupId> moving = groups_moving(map);
  const auto volumes = std::count_if(map.volumes.begin(), map.volumes.end(), [&](const auto& row) {
    return moving.contains(row.second.group) && is_shown(map, row.first);
  });
  Json json;
  json.begin_object().put("status", "on");
  json.put_number("volumesToRelocate", static_cast<uint64_t>(volumes)).end_object();
  context->reply(json.take());
}

// What each disk has and will have: once all that is under way has arrived, or by a plan of now.
void reply_disks(const ContextPtr& context, bool by_plan, VolumeId volume) {
  measure(context, [context, by_plan, volume](const Usage& usage, const auto& reports) {
    const map::Map& map = context->map();
    Sets sets;
    if (by_plan) sets = map::plan_balance(map, request_of(map, usage, reports, "")).sets;
    Json json;
    put_disk_targets(json, map, reports, usage, sets, volume);
    context->reply(json.take());
  });
}

void reply_disks_of(const ContextPtr& context, bool by_plan, bool snapshot) {
  const std::string& name = context->argument(0);
  const auto found = snapshot ? context->snapshot(name) : context->volume(name);
  if (!found.ok()) return context->fail(found.error());
  reply_disks(context, by_plan, (*found)->id);
}

void reply_sets_of(const ContextPtr& context, bool snapshot) {
  const std::string& name = context->argument(0);
  const auto found = snapshot ? context->snapshot(name) : context->volume(name);
  if (!found.ok()) return context->fail(found.error());
  measure(context, [context, id = (*found)->id](const Usage& usage, const auto& reports) {
    const map::Map& map = context->map();
    const auto volume = map.volumes.find(id);
    if (volume == map.volumes.end())
      return context->fail(names::does_not_exist, "it was deleted meanwhile");
    Json json;
    put_balanced_volume(json.begin_object(), map, volume->second,
                        map::plan_balance(map, request_of(map, usage, reports, "")).sets, true);
    context->reply(json.end_object().take());
  });
}

void balancer_volumes(const ContextPtr& context) {
  measure(context, [context](const Usage& usage, const auto& reports) {
    const map::Map& map = context->map();
    const Sets sets = map::plan_balance(map, request_of(map, usage, reports, "")).sets;
    Json json;
    json.begin_array();
    for (const auto& [id, volume] : map.volumes) {
      if (!is_shown(map, id)) continue;
      put_balanced_volume(json.begin_object(), map, volume, sets, false);
      json.end_object();
    }
    context->reply(json.end_array().take());
  });
}

void balancer_disks(const ContextPtr& context) { reply_disks(context, true, 0); }
void balancer_volume_disks(const ContextPtr& context) { reply_disks_of(context, true, false); }
void balancer_snapshot_disks(const ContextPtr& context) { reply_disks_of(context, true, true); }
void balancer_volume_sets(const ContextPtr& context) { reply_sets_of(context, false); }
void balancer_snapshot_sets(const ContextPtr& context) { reply_sets_of(context, true); }
void relocator_disks(const ContextPtr& context) { reply_disks(context, false, 0); }
void relocator_volume_disks(const ContextPtr& context) { reply_disks_of(context, false, false); }
void relocator_snapshot_disks(const ContextPtr& context) { reply_disks_of(context, false, true); }

}  // namespace

CallRows balance_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpBalancePlan", balance_plan, "Calculate a balancing plan, but move nothing.",
       needs(Role::viewer)},
      {"POST", "SpBalanceApply", balance_apply,
       "Calculate a plan for the template in the argument \"template\", and apply it.",
       needs(Role::operator_)},
      {"POST", "SpBalanceCancel", balance_cancel, "Cancel the balancing.", needs(Role::operator_)},
      {"GET", "SpBalanceStatus", balance_status, "Report the copies that are being moved.",
       needs(Role::viewer)},
      {"GET", "VolumeBalancerStatus", balancer_status,
       "Report whether a new balancing plan would move anything.", needs(Role::viewer)},
      {"POST", "VolumeBalancerStatus", balancer_command,
       "Apply a new balancing plan, or cancel the balancing.", needs(Role::operator_)},
      {"GET", "VolumeBalancerVolumesStatus", balancer_volumes,
       "List the volumes, and report for each whether a new balancing plan would move its copies.",
       needs(Role::viewer)},
      {"GET", "VolumeBalancerDisksList", balancer_disks,
       "Report what each disk holds, and what it would hold after a new balancing plan.",
       needs(Role::viewer)},
      {"GET", "VolumeBalancerVolumeDisks/{volume}", balancer_volume_disks,
       "Like VolumeBalancerDisksList, for one volume.", needs(Role::viewer)},
      {"GET", "VolumeBalancerSnapshotDisks/{snapshot}", balancer_snapshot_disks,
       "Like VolumeBalancerDisksList, for one snapshot.", needs(Role::viewer)},
      {"GET", "VolumeBalancerVolumeDiskSets/{volume}", balancer_volume_sets,
       "List the current disk sets of a volume (the groups of disks that hold its copies), and its "
       "disk sets after a new balancing plan.",
       needs(Role::viewer)},
      {"GET", "VolumeBalancerSnapshotDiskSets/{snapshot}", balancer_snapshot_sets,
       "Like VolumeBalancerVolumeDiskSets, for a snapshot.", needs(Role::viewer)},
      {"GET", "VolumeRelocatorStatus", relocator_status,
       "Report how many volumes have copies that are being moved.", needs(Role::viewer)},
      {"GET", "VolumeRelocatorDisksList", relocator_disks,
       "Report what each disk holds, and what it will hold when all moving copies have arrived.",
       needs(Role::viewer)},
      {"GET", "VolumeRelocatorVolumeDisks/{volume}", relocator_volume_disks,
       "Like VolumeRelocatorDisksList, for one volume.", needs(Role::viewer)},
      {"GET", "VolumeRelocatorSnapshotDisks/{snapshot}", relocator_snapshot_disks,
       "Like VolumeRelocatorDisksList, for one snapshot.", needs(Role::viewer)},
  };
  return rows;
}

}  // namespace sp::api

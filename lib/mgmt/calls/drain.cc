// Calls about disks whose copies go to others while they serve.
#include <fmt/format.h>

#include "api/calls/disks.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/heal_rules.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/balance_view.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/requests/space_check.h"

namespace sp::mgmt {

namespace {

Reply set_drain(Context& context, DiskId disk, map::Drain drain) {
  map::CareForDisk command;
  command.disk = disk;
  command.drain = drain;
  command.now_ms = context.time_ms();
  return context.commit(command);
}

Reply disk_soft_eject(Context& context, DiskSoftEject request) {
  SP_CO_TRY(const DiskId disk, disk_named(context.map(), request.disk));
  SpaceCheck check{.force = request.force, .needs_all = true};
  check.refusal = fmt::format("disk {} cannot be drained", disk);
  check.judge = [disk](Forecast& forecast, const map::Map& map) {
    const auto drain = [disk](map::Map& then) {
      then.disk_care[disk] = {.disk = disk, .drain = map::Drain::on};
    };
    return forecast.check(placed_after(map, placement_groups_with(map, disk), drain));
  };
  SP_AWAIT_CHECK(check_space(context, check));
  SP_AWAIT_CHECK(set_drain(context, disk, map::Drain::on));
  if (const std::string why = draining(context.map(), disk, 0).waits_for; !why.empty())
    context.note("the drain waits: " + why);
  co_return context.ok();
}

Reply disk_soft_eject_pause(Context& context) {
  SP_CHECK(check_no_members(context));
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  return set_drain(context, disk, map::Drain::paused);
}

// Unlike placed_after(), this leaves on the disk the copies that have not moved yet, as the beacons
// do. Otherwise the disk would be counted with its old copies and a full share of new ones.
Rearrangement placed_after_cancel(map::Map then, DiskId disk) {
  const auto care = then.disk_care.find(disk);
  if (care == then.disk_care.end() || care->second.drain == map::Drain::off) return {};
  care->second.drain = map::Drain::off;
  const std::set<std::string> groups = placement_groups_with(then, disk);
  Rearrangement change;
  for (const auto& [name, row] : then.templates) {
    const bool uses_disk = groups.contains(row.place_all) || groups.contains(row.place_tail) ||
                           groups.contains(row.place_head);
    if (!uses_disk || !then.groups.contains(row.group)) continue;
    const map::PlacementResult result = map::place_group(then, row.group, disk);
    for (size_t i = 0; i < result.sets.size(); ++i)
      if (!result.sets[i].empty())
        change.sets[{row.group, static_cast<uint16_t>(i)}] = result.sets[i];
    for (size_t i = 0; i < result.columns.size(); ++i)
      change.columns[{row.group, static_cast<uint16_t>(i)}] = result.columns[i];
  }
  return change;
}

// Copies would be placed on a disk that cannot take them, and its space would count as usable.
Status check_can_take_copies(const map::Map& map, DiskId disk) {
  const auto care = map.disk_care.find(disk);
  const bool is_drained = care != map.disk_care.end() && care->second.drain != map::Drain::off;
  if (!is_drained || map.disk_serves(disk)) return {};
  return Error(Code::refused, fmt::format("disk {} is down, so it cannot be used again; {}", disk,
                                          map::is_healed(map, disk)
                                              ? "it gets data again by itself when it is back"
                                              : "bring it back first, or use force"));
}

// The disk gets its share of each template again, like a disk that is added. Drivers expect that a
// cancel is never refused.
Reply disk_soft_eject_cancel(Context& context, DiskSoftEjectCancel request) {
  SP_CO_TRY(const DiskId disk, disk_named(context.map(), request.disk));
  if (context.careful() && !request.force) SP_CO_CHECK(check_can_take_copies(context.map(), disk));
  SpaceCheck check{.force = request.force};
  check.refusal = fmt::format("the drain of disk {} cannot be cancelled", disk);
  check.judge = [disk](Forecast& forecast, const map::Map& map) {
    return forecast.check_relief(placed_after_cancel(map, disk));
  };
  if (context.careful()) SP_AWAIT_CHECK(check_space(context, check));
  SP_AWAIT_RETURN(set_drain(context, disk, map::Drain::off));
}

// Whether missing copies are being made in a template that may have had them on this disk.
bool rebuilds_beside(const map::Map& map, DiskId disk) {
  std::set<GroupId> groups;
  for (const auto& [name, row] : map.templates)
    for (const std::string* const used : {&row.place_all, &row.place_tail, &row.place_head})
      if (map.placement_groups.contains(*used) &&
          map.placement_groups.at(*used).disks.contains(disk))
        groups.insert(row.group);
  const auto serves = [&map](DiskId one) { return map.disk_serves(one); };
  return std::ranges::any_of(map.sets, [&](const auto& entry) {
    const auto copies = std::ranges::count_if(entry.second.acting, serves);
    return groups.contains(entry.first.group) && copies != 0 &&
           copies < std::ranges::count_if(entry.second.target, serves);
  });
}

Reply disks_draining(Context& context) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  Json json;
  json.begin_array();
  for (const auto& [id, care] : map.disk_care) {
    if (care.drain == map::Drain::off) continue;
    const Draining left = draining(map, id, fill_of(reports, id).used);
    json.begin_object().put_number("id", id);
    json.put("softEject", care.drain == map::Drain::on ? "on" : "paused");
    json.put_boolean("empty", left.empty()).put_number("setsLeft", left.sets);
    json.put_number("bytesLeft", left.bytes).put_number("secondsLeft", left.seconds);
    json.put_number("columnsLeft", left.columns).put("waitsFor", left.waits_for);
    json.put_number("setsWithoutPlace", left.stuck).put_boolean("healed", care.healed_ms != 0);
    json.put_boolean("rebuilding", rebuilds_beside(map, id)).end_object();
  }
  co_return json.end_array().take();
}

}  // namespace

CallRows drain_calls() {
  return {
      disk_soft_eject,
      {{"POST", "DiskSoftEjectPause/{disk}", "Pause the drain of a disk.", needs(Role::operator_)},
       disk_soft_eject_pause},
      disk_soft_eject_cancel,
      {{"GET", "SpDisksDraining", "Report the progress of the disks that are being drained.",
        needs(Role::viewer)},
       disks_draining}};
}

}  // namespace sp::mgmt

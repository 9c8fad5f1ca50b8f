// Calls about disks whose copies go to others while they serve.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/balance.h"
#include "cluster/map/group_placement.h"
#include "mgmt/calls/drain.h"
#include "mgmt/space_check.h"
#include "mgmt/status/planned_warnings.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

// The disk that the path names, or 0: the request has failed.
DiskId drained_disk(Context& context, bool* force = nullptr) {
  Fields fields(context.json());
  if (force != nullptr) *force = read_force(fields);
  if (const Status status = fields.finish(); !status.ok()) return context.fail(status.error()), 0;
  const auto id = parse_number(context.argument(0), limits::disks_max - 1);
  if (!id.ok()) return context.fail(names::invalid_param, "disk: " + id.error().message()), 0;
  if (context.map().disks.contains(static_cast<DiskId>(*id))) return static_cast<DiskId>(*id);
  return context.fail(names::does_not_exist, fmt::format("disk {} does not exist", *id)), 0;
}

void set_drain(const ContextPtr& context, DiskId disk, map::Drain drain) {
  map::CareForDisk command;
  command.disk = disk;
  command.drain = drain;
  command.now_ms = context->time_ms();
  context->command(command, [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

map::DiskFill fill_of(const std::vector<member::ServiceReport>& reports, DiskId disk) {
  for (const auto& service : reports)
    for (const auto& row : service.report.disks)
      if (row.disk == disk)
        return {row.blocks_used * limits::block_bytes, row.blocks_total * limits::block_bytes};
  return {};
}

namespace {

void disk_soft_eject(const ContextPtr& context) {
  SpaceCheck check{.needs_all = true};
  const DiskId disk = drained_disk(*context, &check.force);
  if (disk == 0) return;
  check.refusal = fmt::format("disk {} cannot be drained", disk);
  check.judge = [disk](Forecast& forecast, const map::Map& map) {
    const auto drain = [disk](map::Map& then) {
      then.disk_care[disk] = {.disk = disk, .drain = map::Drain::on};
    };
    return forecast.check(placed_after(map, placement_groups_with(map, disk), drain));
  };
  check_space(context, check, [context, disk] { set_drain(context, disk, map::Drain::on); });
}

void disk_soft_eject_pause(const ContextPtr& context) {
  if (const DiskId disk = drained_disk(*context); disk != 0)
    set_drain(context, disk, map::Drain::paused);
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

// The disk gets its share of each template again, like a disk that is added. Drivers expect that a
// cancel is never refused.
void disk_soft_eject_cancel(const ContextPtr& context) {
  SpaceCheck check;
  const DiskId disk = drained_disk(*context, &check.force);
  if (disk == 0) return;
  const auto cancel = [context, disk] { set_drain(context, disk, map::Drain::off); };
  if (!context->careful()) return cancel();
  check.refusal = fmt::format("the drain of disk {} cannot be cancelled", disk);
  check.judge = [disk](Forecast& forecast, const map::Map& map) {
    return forecast.check_relief(placed_after_cancel(map, disk));
  };
  check_space(context, check, cancel);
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

void disks_draining(const ContextPtr& context) {
  context->reports([context](Context::Reports reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const map::Map& map = context->map();
    Json json;
    json.begin_array();
    for (const auto& [id, care] : map.disk_care) {
      if (care.drain == map::Drain::off) continue;
      const Draining left = draining(map, id, fill_of(*reports, id).used);
      json.begin_object().put_number("id", id);
      json.put("softEject", care.drain == map::Drain::on ? "on" : "paused");
      json.put_boolean("empty", left.empty()).put_number("setsLeft", left.sets);
      json.put_number("bytesLeft", left.bytes).put_number("secondsLeft", left.seconds);
      json.put_number("columnsLeft", left.columns);
      json.put_number("setsWithoutPlace", left.stuck).put_boolean("healed", care.healed_ms != 0);
      json.put_boolean("rebuilding", rebuilds_beside(map, id)).end_object();
    }
    context->reply(json.end_array().take());
  });
}

}  // namespace

CallRows drain_calls() {
  static constexpr Call rows[] = {
      {"POST", "DiskSoftEject/{disk}", disk_soft_eject,
       "Drain a disk: move its copies to other disks.", needs(Role::operator_)},
      {"POST", "DiskSoftEjectPause/{disk}", disk_soft_eject_pause, "Pause the drain of a disk.",
       needs(Role::operator_)},
      {"POST", "DiskSoftEjectCancel/{disk}", disk_soft_eject_cancel,
       "Cancel the drain of a disk, and use the disk again.", needs(Role::operator_)},
      {"GET", "SpDisksDraining", disks_draining,
       "Report the progress of the disks that are being drained.", needs(Role::viewer)},
  };
  return rows;
}

}  // namespace sp::api

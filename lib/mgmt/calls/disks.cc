// Calls about disks and placement groups.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/disks.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/data_effect.h"
#include "mgmt/planning/disk_state.h"
#include "mgmt/planning/down_reasons.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/space_check.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// Drivers take the size of a disk from agCount, agAllocated and agFree, which count these.
constexpr uint64_t allocation_unit_bytes = 512u << 20;

constexpr size_t disk_description_bytes_max = 30;

bool is_barred_from_description(char c) {
  return !((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
           c == '-' || c == ' ');
}

// The members of DiskSummaryBase; "description" holds to its form also when the map does not.
void put_base(Json& json, const map::Disk& disk, std::string_view drained, bool up) {
  std::string description = disk.description.substr(0, disk_description_bytes_max);
  std::ranges::replace_if(description, is_barred_from_description, '_');
  json.put_number("id", disk.id)
      .put_number("serverId", server_number(disk.server))
      .put("description", description);
  json.put("model", disk.model)
      .put("serial", disk.serial)
      .put("softEject", drained)
      .put_boolean("ssd", disk.solid_state);
  json.key("generationLeft").number(up ? -1 : 0);
}

void put_up(Json& json, const map::Disk& disk, const member::DiskReport& usage, bool is_journaled) {
  json.put("device", disk.device).put_boolean("empty", usage.objects_used == 0);
  json.put_number("entriesAllocated", usage.blocks_used)
      .put_number("entriesCount", usage.blocks_total);
  json.put_number("entriesFree",
                  usage.blocks_total - std::min(usage.blocks_used, usage.blocks_total));
  json.put_number("objectsAllocated", usage.objects_used)
      .put_number("objectsCount", usage.objects_total);
  json.put_number("objectsFree",
                  usage.objects_total - std::min(usage.objects_used, usage.objects_total));
  json.put_number("objectsOnDiskSize", usage.blocks_used * limits::block_bytes)
      .put_number("sectorsCount", disk.capacity_bytes / 512);
  const uint64_t groups = disk.capacity_bytes / allocation_unit_bytes;
  const uint64_t used = usage.blocks_used * limits::block_bytes;
  const uint64_t free =
      (disk.capacity_bytes - std::min(used, disk.capacity_bytes)) / allocation_unit_bytes;
  json.put_number("agCount", groups)
      .put_number("agAllocated", groups - free)
      .put_number("agFree", free);
  json.put_boolean("isWbc", false).put_boolean("journaled", is_journaled);
  for (const char* no : {"noFlush", "noFua", "noTrim"}) json.put_boolean(no, false);
}

void put_disk(Json& json, const map::Map& map, const map::Disk& disk,
              const std::map<DiskId, member::DiskReport>& usage, const DiskStates& states,
              bool described) {
  static const member::DiskReport none;
  const bool up = map.disk_serves(disk.id);
  const auto used = usage.find(disk.id);
  json.begin_object();
  put_base(json, disk, states.drained(disk.id), up);
  if (up || described) {
    put_up(json, disk, used == usage.end() ? none : used->second,
           states.news(disk.id).journal.bytes != 0);
    states.put_scrubbing(json, disk.id);
  } else {
    json.put("device", disk.device);
  }
  states.put_state(json, disk.id);
  json.put_number("capacity", disk.capacity_bytes);
  if (up && used != usage.end()) json.put_number("fillPercent", filling_of(used->second).percent);
  if (described) json.key("objects").begin_object().end_object();
  json.end_object();
}

Reply list_disks(Context& context, std::optional<uint64_t> only_server) {
  SP_AWAIT(const Reports reports, context.reports());
  const auto usage = disk_usage(reports);
  const DiskStates states(context.map(), reports, context.time_ms());
  Json json;
  json.begin_object();
  for (const auto& [id, disk] : context.map().disks) {
    if (only_server && server_number(disk.server) != *only_server) continue;
    json.key(std::to_string(id));
    put_disk(json, context.map(), disk, usage, states, false);
  }
  json.end_object();
  co_return json.take();
}

Reply reply_disk(Context& context, DiskId id) {
  SP_AWAIT(const Reports reports, context.reports());
  const auto at = context.map().disks.find(id);
  if (at == context.map().disks.end())
    co_return Error(Code::not_found, fmt::format("disk {} does not exist", id));
  if (!context.map().disk_serves(id))
    co_return Error(Code::refused,
                    fmt::format("disk {} ({} on node {}) is down: {}; {}", id, at->second.device,
                                at->second.server.node, why_down(context.map(), reports, id).text,
                                effects_of_down_disks(context.map())[id].text()));
  Json json;
  put_disk(json, context.map(), at->second, disk_usage(reports),
           DiskStates(context.map(), reports, context.time_ms()), true);
  co_return json.take();
}

Result<const map::PlacementGroup*> group_argument(Context& context) {
  const std::string& name = context.argument(0);
  const auto at = context.map().placement_groups.find(name);
  if (at != context.map().placement_groups.end()) return &at->second;
  return Error(Code::not_found,
               fmt::format("placement group '{}' does not exist", name.substr(0, 128)));
}

void put_group(Json& json, const map::PlacementGroup& group) {
  json.begin_object().put("name", group.name).put_numbers("disks", group.disks).end_object();
}

Reply disks_list(Context& context) { return list_disks(context, std::nullopt); }

Reply server_disks_list(Context& context) {
  const auto number = parse_number(context.argument(0), 32767);
  if (!number.ok()) return Error(Code::invalid, "server: " + number.error().message());
  const auto& services = context.map().services;
  const bool known = std::any_of(services.begin(), services.end(), [&](const auto& row) {
    return row.first.kind == ServiceKind::server && server_number(row.first) == *number;
  });
  if (!known) return Error(Code::not_found, fmt::format("server {} does not exist", *number));
  return list_disks(context, *number);
}

Reply disk_describe(Context& context) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  return reply_disk(context, disk);
}

Reply server_disk_describe(Context& context) {
  const auto server = parse_number(context.argument(0), 32767);
  const auto id = parse_number(context.argument(1), limits::disks_max - 1);
  if (!server.ok()) return Error(server.error()).with("server");
  if (!id.ok()) return Error(id.error()).with("disk");
  const auto disk = context.map().disks.find(static_cast<DiskId>(*id));
  if (disk == context.map().disks.end() || server_number(disk->second.server) != *server)
    return Error(Code::not_found, fmt::format("server {} has no disk {}", *server, *id));
  return reply_disk(context, disk->first);
}

Reply disk_set_description(Context& context, DiskSetDescription request, Fields& faults) {
  SP_TRY(const DiskId disk, disk_named(context.map(), request.disk));
  if (request.description.size() > disk_description_bytes_max ||
      std::ranges::any_of(request.description, is_barred_from_description))
    faults.fault("description must be at most 30 letters, digits, '_', '-' and spaces");
  SP_CHECK(faults.finish());
  return context.commit(map::DescribeDisk{disk, request.description});
}

Reply disk_forget(Context& context, DiskForget request, Fields& faults) {
  SP_CO_TRY(const DiskId id, disk_named(context.map(), request.disk));
  SP_CO_CHECK(faults.finish());
  SpaceCheck check{.force = request.force};
  check.refusal = fmt::format("the copies of disk {} cannot be rebuilt on the others", id);
  check.judge = [id](Forecast& forecast, const map::Map& map) {
    const auto forget = [id](map::Map& then) {
      for (auto& [name, group] : then.placement_groups) group.disks.erase(id);
    };
    return forecast.check(placed_after(map, placement_groups_with(map, id), forget));
  };
  // The beacons refuse to forget a disk that is up.
  if (!context.map().disks.at(id).up) SP_AWAIT_CHECK(check_space(context, check));
  SP_AWAIT_RETURN(context.commit_and_confirm(map::ForgetDisk{id}));
}

Reply placement_groups_list(Context& context) {
  Json json;
  json.begin_object();
  for (const auto& [name, group] : context.map().placement_groups) put_group(json.key(name), group);
  json.end_object();
  return json.take();
}

Reply placement_group_describe(Context& context) {
  SP_TRY(const map::PlacementGroup* group, group_argument(context));
  Json json;
  put_group(json, *group);
  return json.take();
}

Reply placement_group_update(Context& context, PlacementGroupUpdate request, Fields& faults) {
  const map::UpdatePlacementGroup update{request.group, request.rename, request.add,
                                         request.remove};
  for (const DiskId disk : update.add) {
    if (context.map().disks.count(disk) == 0)
      faults.missing(fmt::format("addDisks: disk {} does not exist", disk));
    if (std::binary_search(update.remove.begin(), update.remove.end(), disk))
      faults.fault(fmt::format("disk {} is both added and removed", disk));
  }
  SP_CO_CHECK(faults.finish());
  SpaceCheck check{.force = request.force};
  check.refusal = fmt::format("placement group '{}' cannot be changed", update.name);
  check.judge = [&update](Forecast& forecast, const map::Map& map) {
    const Rearrangement change = placed_after(map, {update.name}, [&](map::Map& then) {
      std::set<DiskId>& disks = then.placement_groups[update.name].disks;
      for (const DiskId disk : update.remove) disks.erase(disk);
      for (const DiskId disk : update.add)
        if (then.disks.contains(disk)) disks.insert(disk);
    });
    return update.remove.empty() ? forecast.check_relief(change) : forecast.check(change);
  };
  if (!update.add.empty() || !update.remove.empty()) SP_AWAIT_CHECK(check_space(context, check));
  SP_AWAIT_RETURN(context.commit(update));
}

Reply placement_group_delete(Context& context) {
  SP_TRY(const map::PlacementGroup* group, group_argument(context));
  return context.commit(map::DeletePlacementGroup{group->name});
}

}  // namespace

CallRows disk_calls() {
  return {
      {{"GET", "DisksList", "List the disks.", needs(Role::viewer, Scope::platforms)}, disks_list},
      {{"GET", "ServerDisksList/{server}", "List the disks of one server.", needs(Role::viewer)},
       server_disks_list},
      {{"GET", "DiskDescribe/{disk}", "Describe one disk.", needs(Role::viewer)}, disk_describe},
      {{"GET", "ServerDiskDescribe/{server}/{disk}", "The same as DiskDescribe.",
        needs(Role::viewer)},
       server_disk_describe},
      disk_set_description,
      disk_forget,
      {{"GET", "PlacementGroupsList", "List the placement groups, which are named sets of disks.",
        needs(Role::viewer)},
       placement_groups_list},
      {{"GET", "PlacementGroupDescribe/{group}", "Describe one placement group.",
        needs(Role::viewer)},
       placement_group_describe},
      placement_group_update,
      {{"POST", "PlacementGroupDelete/{group}", "Delete a placement group.",
        needs(Role::operator_)},
       placement_group_delete}};
}

}  // namespace sp::mgmt

// Calls about disks and placement groups.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/disk_state.h"
#include "mgmt/down_reasons.h"
#include "mgmt/room.h"
#include "mgmt/space_check.h"
#include "mgmt/views.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

// Drivers take the size of a disk from agCount, agAllocated and agFree, which count these.
constexpr uint64_t allocation_unit_bytes = 512u << 20;

// The members of DiskSummaryBase; "description" holds to its form also when the map does not.
void put_base(Json& json, const map::Disk& disk, std::string_view drained, bool up) {
  std::string description = disk.description.substr(0, 30);
  for (char& c : description) {
    const bool good = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                      c == '_' || c == '-' || c == ' ';
    if (!good) c = '_';
  }
  json.put_number("id", disk.id)
      .put_number("serverId", server_number(disk.server))
      .put("description", description);
  json.put("model", disk.model)
      .put("serial", disk.serial)
      .put("softEject", drained)
      .put_boolean("ssd", disk.solid_state);
  json.key("generationLeft").number(up ? -1 : 0);
}

void put_up(Json& json, const map::Disk& disk, const member::DiskReport& usage) {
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
  for (const char* no : {"isWbc", "journaled", "noFlush", "noFua", "noTrim"})
    json.put_boolean(no, false);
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
    put_up(json, disk, used == usage.end() ? none : used->second);
    states.put_scrubbing(json, disk.id);
  }
  states.put_state(json, disk.id);
  if (described) json.key("objects").begin_object().end_object();
  json.end_object();
}

// `chosen(disk)` picks the disks of the list.
template <class Function>
void list_disks(const ContextPtr& context, Function chosen) {
  context->reports([context, chosen](Context::Reports reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const auto usage = disk_usage(*reports);
    const DiskStates states(context->map(), *reports, context->time_ms());
    Json json;
    json.begin_object();
    for (const auto& [id, disk] : context->map().disks) {
      if (!chosen(disk)) continue;
      json.key(std::to_string(id));
      put_disk(json, context->map(), disk, usage, states, false);
    }
    json.end_object();
    context->reply(json.take());
  });
}

void reply_disk(const ContextPtr& context, DiskId id) {
  context->reports([context, id](Context::Reports reports) {
    if (!reports.ok()) return context->fail(reports.error());
    const auto at = context->map().disks.find(id);
    if (at == context->map().disks.end())
      return context->fail(names::does_not_exist, fmt::format("disk {} does not exist", id));
    if (!context->map().disk_serves(id))
      return context->fail(
          names::refused,
          fmt::format("disk {} ({} on node {}) is down: {}", id, at->second.device,
                      at->second.server.node, why_down(context->map(), *reports, id).text));
    Json json;
    put_disk(json, context->map(), at->second, disk_usage(*reports),
             DiskStates(context->map(), *reports, context->time_ms()), true);
    context->reply(json.take());
  });
}

const map::PlacementGroup* group_argument(Context& context) {
  const std::string& name = context.argument(0);
  const auto at = context.map().placement_groups.find(name);
  if (at != context.map().placement_groups.end()) return &at->second;
  context.fail(names::does_not_exist,
               fmt::format("placement group '{}' does not exist", name.substr(0, 128)));
  return nullptr;
}

void put_group(Json& json, const map::PlacementGroup& group) {
  json.begin_object().put("name", group.name).put_numbers("disks", group.disks).end_object();
}

}  // namespace

const map::Disk* disk_argument(Context& context) {
  const auto id = parse_number(context.argument(0), limits::disks_max - 1);
  if (!id.ok()) {
    context.fail(names::invalid_param, "disk: " + id.error().message());
    return nullptr;
  }
  const auto at = context.map().disks.find(static_cast<DiskId>(*id));
  if (at == context.map().disks.end()) {
    context.fail(names::does_not_exist, fmt::format("disk {} does not exist", *id));
    return nullptr;
  }
  return &at->second;
}

namespace {

void disks_list(const ContextPtr& context) {
  list_disks(context, [](const map::Disk&) { return true; });
}

void server_disks_list(const ContextPtr& context) {
  const auto number = parse_number(context->argument(0), 32767);
  if (!number.ok())
    return context->fail(names::invalid_param, "server: " + number.error().message());
  const auto& services = context->map().services;
  const bool known = std::any_of(services.begin(), services.end(), [&](const auto& row) {
    return row.first.kind == ServiceKind::server && server_number(row.first) == *number;
  });
  if (!known)
    return context->fail(names::does_not_exist, fmt::format("server {} does not exist", *number));
  list_disks(context, [number = *number](const map::Disk& disk) {
    return server_number(disk.server) == number;
  });
}

void disk_describe(const ContextPtr& context) {
  const map::Disk* disk = disk_argument(*context);
  if (disk == nullptr) return;
  reply_disk(context, disk->id);
}

void server_disk_describe(const ContextPtr& context) {
  const auto server = parse_number(context->argument(0), 32767);
  const auto id = parse_number(context->argument(1), limits::disks_max - 1);
  if (!server.ok()) return context->fail(Error(server.error()).with("server"));
  if (!id.ok()) return context->fail(Error(id.error()).with("disk"));
  const auto disk = context->map().disks.find(static_cast<DiskId>(*id));
  if (disk == context->map().disks.end() || server_number(disk->second.server) != *server)
    return context->fail(names::does_not_exist,
                         fmt::format("server {} has no disk {}", *server, *id));
  reply_disk(context, disk->first);
}

void disk_set_description(const ContextPtr& context) {
  const map::Disk* disk = disk_argument(*context);
  if (disk == nullptr) return;
  Fields fields(context->json());
  fields.require("description");
  const auto description = fields.text("description").value_or("");
  const bool good =
      description.size() <= 30 && std::all_of(description.begin(), description.end(), [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
               c == '_' || c == '-' || c == ' ';
      });
  if (!good) fields.fault("description must be at most 30 letters, digits, '_', '-' and spaces");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(map::DescribeDisk{disk->id, description},
                   [context](uint64_t) { context->reply_ok(); });
}

void disk_forget(const ContextPtr& context) {
  const map::Disk* disk = disk_argument(*context);
  if (disk == nullptr) return;
  Fields fields(context->json());
  SpaceCheck check{.force = read_force(fields)};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const DiskId id = disk->id;
  if (disk->up) return context->command_and_confirm(map::ForgetDisk{id});  // which is refused
  check.refusal = fmt::format("the copies of disk {} cannot be made anew on the others", id);
  check.judge = [id](Forecast& forecast, const map::Map& map) {
    const auto forget = [id](map::Map& then) {
      for (auto& [name, group] : then.placement_groups) group.disks.erase(id);
    };
    return forecast.check(placed_after(map, placement_groups_with(map, id), forget));
  };
  check_space(context, check, [context, id] { context->command_and_confirm(map::ForgetDisk{id}); });
}

void placement_groups_list(const ContextPtr& context) {
  Json json;
  json.begin_object();
  for (const auto& [name, group] : context->map().placement_groups)
    put_group(json.key(name), group);
  json.end_object();
  context->reply(json.take());
}

void placement_group_describe(const ContextPtr& context) {
  const map::PlacementGroup* group = group_argument(*context);
  if (group == nullptr) return;
  Json json;
  put_group(json, *group);
  context->reply(json.take());
}

void placement_group_update(const ContextPtr& context) {
  map::UpdatePlacementGroup update;
  update.name = context->argument(0);
  Fields fields(context->json());
  if (const std::string why = check_name(NameKind::placement_group, update.name); !why.empty())
    fields.fault(why);
  update.rename = fields.name("rename", NameKind::placement_group);
  update.add = fields.ids("addDisks", limits::disks_max - 1).value_or(std::vector<uint16_t>());
  update.remove = fields.ids("rmDisks", limits::disks_max - 1).value_or(std::vector<uint16_t>());
  for (const DiskId disk : update.add) {
    if (context->map().disks.count(disk) == 0)
      fields.missing(fmt::format("addDisks: disk {} does not exist", disk));
    if (std::binary_search(update.remove.begin(), update.remove.end(), disk))
      fields.fault(fmt::format("disk {} is both added and removed", disk));
  }
  SpaceCheck check{.force = read_force(fields)};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto propose = [context, update] {
    context->command(update, [context](uint64_t) { context->reply_ok(); });
  };
  if (update.add.empty() && update.remove.empty()) return propose();
  check.refusal = fmt::format("placement group '{}' cannot be changed", update.name);
  check.judge = [update](Forecast& forecast, const map::Map& map) {
    const Rearrangement change = placed_after(map, {update.name}, [&](map::Map& then) {
      std::set<DiskId>& disks = then.placement_groups[update.name].disks;
      for (const DiskId disk : update.remove) disks.erase(disk);
      for (const DiskId disk : update.add)
        if (then.disks.contains(disk)) disks.insert(disk);
    });
    return update.remove.empty() ? forecast.check_relief(change) : forecast.check(change);
  };
  check_space(context, check, propose);
}

void placement_group_delete(const ContextPtr& context) {
  const map::PlacementGroup* group = group_argument(*context);
  if (group == nullptr) return;
  context->command(map::DeletePlacementGroup{group->name},
                   [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows disk_calls() {
  static constexpr Call rows[] = {
      {"GET", "DisksList", disks_list, "List the disks.", needs(Role::viewer, Scope::platforms)},
      {"GET", "ServerDisksList/{server}", server_disks_list, "List the disks of one server.",
       needs(Role::viewer)},
      {"GET", "DiskDescribe/{disk}", disk_describe, "Describe one disk.", needs(Role::viewer)},
      {"GET", "ServerDiskDescribe/{server}/{disk}", server_disk_describe,
       "The same as DiskDescribe.", needs(Role::viewer)},
      {"POST", "DiskSetDescription/{disk}", disk_set_description, "Set the description of a disk.",
       needs(Role::operator_)},
      {"POST", "DiskForget/{disk}", disk_forget, "Remove a disk from the cluster permanently.",
       needs(Role::operator_)},
      {"GET", "PlacementGroupsList", placement_groups_list,
       "List the placement groups, which are named sets of disks.", needs(Role::viewer)},
      {"GET", "PlacementGroupDescribe/{group}", placement_group_describe,
       "Describe one placement group.", needs(Role::viewer)},
      {"POST", "PlacementGroupUpdate/{group}", placement_group_update,
       "Change a placement group, or create it if it does not exist.", needs(Role::operator_)},
      {"POST", "PlacementGroupDelete/{group}", placement_group_delete, "Delete a placement group.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api

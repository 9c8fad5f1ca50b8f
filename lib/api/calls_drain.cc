// Calls about disks whose copies go to others while they serve.
#include <fmt/format.h>

#include "api/calls_planned.h"
#include "api/erasure.h"
#include "api/fields.h"
#include "api/planned_warnings.h"
#include "base/units.h"
#include "map/balance.h"
#include "map/group_placement.h"

namespace sp::api {

namespace {

constexpr uint64_t fill_percent_max = 90;

// The disk that the path names, or 0: the request has failed.
DiskId drained_disk(Context& context) {
  Fields fields(context.json());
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

// A disk that would have no room for what comes to it, or nothing.
std::string find_full(const map::Map& map, DiskId drained, const Usage& usage,
                      const std::vector<member::ServiceReport>& reports) {
  const auto sets = bytes_that_move(map, codings_of(map, reports), usage, true);
  for (const auto& [disk, bytes] : map::room_needed(map, map::drained(map, drained), sets)) {
    const map::DiskFill fill = fill_of(reports, disk);
    if (fill.capacity == 0 || fill.used + bytes <= fill.capacity / 100 * fill_percent_max) continue;
    return fmt::format(
        "disk {} cannot be drained: disk {} would be {} % full; add disks, or delete volumes or "
        "snapshots",
        drained, disk, (fill.used + bytes) / (fill.capacity / 100 + 1));
  }
  return {};
}

}  // namespace

map::DiskFill fill_of(const std::vector<member::ServiceReport>& reports, DiskId disk) {
  for (const auto& service : reports)
    for (const auto& row : service.report.disks)
      if (row.disk == disk)
        return {row.blocks_used * limits::block_bytes, row.blocks_total * limits::block_bytes};
  return {};
}

void disk_soft_eject(const ContextPtr& context) {
  const DiskId disk = drained_disk(*context);
  if (disk == 0) return;
  context->count_usage([context, disk](const Usage& usage) {
    if (!usage.missing.empty())
      return context->fail(names::try_again,
                           "it is not known whether others have room: " + usage.missing);
    context->reports([context, disk, usage](Context::Reports reports) {
      if (!reports.ok()) return context->fail(reports.error());
      const std::string full = find_full(context->map(), disk, usage, *reports);
      if (!full.empty()) return context->fail(names::refused, full);
      set_drain(context, disk, map::Drain::on);
    });
  });
}

void disk_soft_eject_pause(const ContextPtr& context) {
  if (const DiskId disk = drained_disk(*context); disk != 0)
    set_drain(context, disk, map::Drain::paused);
}

void disk_soft_eject_cancel(const ContextPtr& context) {
  if (const DiskId disk = drained_disk(*context); disk != 0)
    set_drain(context, disk, map::Drain::off);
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
      json.put_number("columnsLeft", left.columns).end_object();
    }
    context->reply(json.end_array().take());
  });
}

}  // namespace sp::api

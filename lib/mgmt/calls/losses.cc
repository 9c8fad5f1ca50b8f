// Calls by which an administrator gives up what was on a disk that is gone for good (map/loss.h).
#include <algorithm>
#include <iterator>

#include "api/calls/disks.h"
#include "cluster/map/band_rules.h"
#include "cluster/map/outdated_disks.h"
#include "cluster/map/striping.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

constexpr size_t ranges_listed_max = 10'000;

// Those that have their only intact copy there, and those whose coded blocks could not be computed
// any more.
std::set<SetId> sets_lost_with(const map::Map& map, DiskId disk) {
  std::set<SetId> sets;
  for (const auto& [id, set] : map.sets)
    if (set.base == std::vector<DiskId>{disk} || map::is_last_intact_copy(map, set, disk))
      sets.insert(id);
  for (const SetId id : map::bands_lost_with(map, disk)) {
    const map::Band& band = map.bands.at(id);
    const uint32_t k = map::data_columns(band);
    for (uint32_t position = 0; position < k; ++position)
      if (band.columns[position] == 0 || band.columns[position] == disk)
        sets.insert(map::set_of_band(id, k, position));
  }
  return sets;
}

// What is lost only if other disks, which are down too, are given up together with this one.
struct SharedLoss {
  std::set<SetId> sets;
  std::set<DiskId> disks;
};

SharedLoss loss_shared_with(const map::Map& map, DiskId disk) {
  const auto is_gone = [&](DiskId other) { return other == disk || !map.disk_serves(other); };
  SharedLoss loss;
  for (const auto& [id, set] : map.sets) {
    if (set.base.size() < 2 || std::ranges::count(set.base, disk) == 0 ||
        !std::ranges::all_of(set.base, is_gone) || map::is_last_intact_copy(map, set, disk))
      continue;
    loss.sets.insert(id);
    loss.disks.insert(set.base.begin(), set.base.end());
  }
  const std::set<SetId> certain = sets_lost_with(map, disk);
  for (const auto& [id, band] : map.bands) {
    if (std::ranges::count(band.columns, disk) == 0 ||
        std::ranges::count_if(band.columns, is_gone) <= map::parity_columns)
      continue;
    const uint32_t k = map::data_columns(band);
    for (uint32_t position = 0; position < k; ++position) {
      const SetId set = map::set_of_band(id, k, position);
      if (!is_gone(band.columns[position]) || certain.contains(set)) continue;
      loss.sets.insert(set);
      std::ranges::copy_if(band.columns, std::inserter(loss.disks, loss.disks.end()), is_gone);
    }
  }
  loss.disks.erase(disk);
  loss.disks.erase(0);
  return loss;
}

// Objects in a row are one range.
size_t put_lost(Json& json, const map::Map& map, const map::Volume& volume,
                const std::set<SetId>& sets, size_t room) {
  const map::Striping striping = map::striping_of(map, volume);
  std::vector<bool> lost(std::bit_ceil(striping.set_count));
  bool any = false;
  for (uint32_t i = 0; i < lost.size(); ++i) any |= lost[i] = sets.contains(striping.set_of(i));
  size_t ranges = 0;
  const uint64_t objects = (volume.size_bytes + limits::object_bytes - 1) / limits::object_bytes;
  for (uint64_t index = 0; any && index < objects && ranges < room; ++index) {
    if (!lost[index % lost.size()]) continue;
    const uint64_t first = index;
    while (index + 1 < objects && lost[(index + 1) % lost.size()]) ++index;
    const uint64_t offset = first * limits::object_bytes;
    json.begin_object()
        .put("volume", shown_name(map, volume))
        .put_number("offset", offset)
        .put_number("length",
                    std::min((index + 1) * limits::object_bytes, volume.size_bytes) - offset)
        .put_boolean("snapshot", map::is_snapshot(map, volume.id))
        .end_object();
    ++ranges;
  }
  return ranges;
}

void put_ranges(Json& json, const map::Map& map, const std::set<SetId>& sets) {
  json.begin_array();
  size_t ranges = 0;
  for (const auto& [id, volume] : map.volumes)
    ranges += put_lost(json, map, volume, sets, ranges_listed_max - ranges);
  json.end_array();
}

Reply disk_losses(Context& context) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  Json json;
  put_ranges(json, context.map(), sets_lost_with(context.map(), disk));
  return json.take();
}

Reply disk_shared_losses(Context& context) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  const SharedLoss loss = loss_shared_with(context.map(), disk);
  Json json;
  json.begin_object().put_numbers("disks", loss.disks).key("ranges");
  put_ranges(json, context.map(), loss.sets);
  return json.end_object().take();
}

Reply disk_ignore(Context& context, DiskIgnore request, Fields& faults) {
  SP_TRY(const DiskId disk, disk_named(context.map(), request.disk));
  SP_CHECK(faults.finish());
  return context.commit_and_confirm(map::AcceptLoss{disk, 0, context.time_ms(), request.keep_disk});
}

Reply outdated_ranges(Context& context) {
  const map::Map& map = context.map();
  std::set<SetId> sets;
  for (const auto& [id, set] : map.sets)
    if (map::needs_acceptance(map, set)) sets.insert(id);
  for (const auto& [id, band] : map.bands) {
    const uint32_t k = map::data_columns(band);
    if (map::columns_serving(map, band) >= k) continue;
    for (uint32_t position = 0; position < k; ++position)
      if (map::is_outdated(map, band.columns[position]))
        sets.insert(map::set_of_band(id, k, position));
  }
  Json json;
  put_ranges(json, map, sets);
  return json.take();
}

Reply accept_outdated_disks(Context& context) {
  SP_CHECK(check_no_members(context));
  return context.commit_and_confirm(map::AcceptOutdated{context.time_ms()});
}

Reply volume_abandon_disk(Context& context, VolumeAbandonDisk request, Fields& faults) {
  auto volume = context.volume(request.volume);
  if (!volume.ok()) {
    auto snapshot = context.snapshot(request.volume);
    if (!snapshot.ok()) return volume.error();
    volume = std::move(snapshot);
  }
  SP_CHECK(faults.finish());
  SP_TRY(const DiskId disk, disk_named(context.map(), std::to_string(request.disk)));
  return context.commit_and_confirm(map::AcceptLoss{disk, (*volume)->group, context.time_ms(), 0});
}

}  // namespace

CallRows loss_calls() {
  return {
      {{"GET", "DiskLosses/{disk}",
        "List the ranges of volumes and snapshots for which this disk has the only complete copy.",
        needs(Role::viewer)},
       disk_losses},
      {{"GET", "SpDiskSharedLosses/{disk}",
        "List the further ranges that are lost if other disks that are down are given up too.",
        needs(Role::viewer)},
       disk_shared_losses},
      {{"GET", "SpOutdatedRanges",
        "List the ranges of volumes and snapshots that wait only for disks with damaged metadata.",
        needs(Role::viewer)},
       outdated_ranges},
      {{"POST", "SpOutdatedAccept",
        "Serve the newest version of each block that disks with damaged metadata still have.",
        needs(Role::admin)},
       accept_outdated_disks},
      disk_ignore,
      volume_abandon_disk};
}

}  // namespace sp::mgmt

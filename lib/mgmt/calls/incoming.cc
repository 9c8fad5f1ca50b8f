// The free space for work that brings data in (backup/stream/fit.h).
#include "api/calls/incoming.h"

#include <algorithm>

#include "mgmt/planning/forecast.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/trash_room.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

SpIncomingSpace::Answer incoming_space_of(const map::Map& map, const map::Volume& volume,
                                          const DiskUsage& usage, const Usage* stored) {
  const map::Template row{.group = volume.group};
  const std::set<DiskId> with_trash = disks_with_trash(map, stored);
  std::set<DiskId> disks;
  for (const auto& [disk, share] : disk_shares_of(map, row.group)) disks.insert(disk);
  SpIncomingSpace::Answer answer{.template_name = volume.template_name};
  const auto serves = [&map](DiskId disk) { return map.disk_serves(disk); };
  // Coding frees space while the work goes on.
  if (!map.codings.contains(row.group) && std::ranges::any_of(disks, serves))
    answer.free_bytes = room_for_incoming(map, row, usage, with_trash);
  answer.free_without_trash_bytes = room_for_incoming(map, row, usage, {});
  const auto has_trash = [&with_trash](DiskId disk) { return with_trash.contains(disk); };
  answer.is_past_trash = std::ranges::none_of(disks, has_trash);
  answer.stays_full =
      answer.is_past_trash && answer.free_bytes && room_for_incoming(map, row, usage, disks) == 0;
  return answer;
}

// Else the reports of the disks say all.
bool needs_count(const map::Map& map, const DiskUsage& reported) {
  const auto is_silent = [&](const auto& disk) {
    return !map.disk_serves(disk.first) || !reported.contains(disk.first);
  };
  return !map.trash.empty() || !Forecast::is_at_rest(map) ||
         std::ranges::any_of(map.disks, is_silent);
}

Reply incoming_space(Context& context, SpIncomingSpace request) {
  SP_CO_CHECK(context.volume(request.volume));
  SP_AWAIT(const Reports reports, context.reports());
  std::optional<Usage> counted;
  if (needs_count(context.map(), disk_usage(reports))) {
    SP_AWAIT_VALUE(counted, context.count_usage());
  }
  SP_CO_TRY(const map::Volume* const volume, context.volume(request.volume));
  const Usage* const stored = counted ? &*counted : nullptr;
  const DiskUsage usage = Forecast(context.map(), reports, stored).with_all_copies();
  co_return encode(incoming_space_of(context.map(), *volume, usage, stored));
}

}  // namespace

CallRows incoming_calls() { return {incoming_space}; }

}  // namespace sp::mgmt

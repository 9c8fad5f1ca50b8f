// SpVolumesStored. It is no part of SpVolumesPage, because a count asks all servers.
#include <algorithm>

#include "api/calls/stored.h"
#include "mgmt/planning/holdings.h"
#include "mgmt/planning/snapshot_source.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

// A search asks again at each key that is typed.
constexpr auto stored_count_fresh_for = std::chrono::seconds(10);

struct LastStoredCount {
  std::optional<io::Instant> time;
  bool is_complete = false;
  std::map<VolumeId, uint64_t> bytes;
  std::map<map::GlobalId, std::vector<VolumeId>> snapshots;  // by billed_volume_of()
};

Task<> renew_stored_count(Context& context, LastStoredCount& last) {
  SP_AWAIT_VALUE(const Usage usage, context.count_usage());
  const Holdings holdings(context.map(), usage);
  const map::Map& map = context.map();
  last = {context.core().now(), usage.missing.empty(), {}, {}};
  for (const auto& [id, row] : map.volumes) {
    last.bytes[id] = holdings.of(id).stored;
    if (map::is_snapshot(map, id)) last.snapshots[billed_volume_of(map, row)].push_back(id);
  }
}

Reply volumes_stored(Context& context, SpVolumesStored request) {
  std::map<VolumeId, uint64_t> in_snapshots;
  for (const std::string& name : request.volumes)
    if (const auto volume = context.volume(name); volume.ok()) in_snapshots[(*volume)->id] = 0;
  auto& last = context.core().shared<LastStoredCount>();
  const auto is_counted = [&last](const auto& row) { return last.bytes.contains(row.first); };
  if (!last.time || context.core().now() - *last.time >= stored_count_fresh_for ||
      !std::ranges::all_of(in_snapshots, is_counted))
    SP_AWAIT_DONE(renew_stored_count(context, last));
  if (!last.is_complete) co_return "{}";

  const map::Map& map = context.map();
  for (auto& [volume, bytes] : in_snapshots)
    for (const VolumeId id : last.snapshots[map::born_of(map, volume)])
      if (map.volumes.contains(id) && is_shown(map, id) && context.sees(id))
        bytes += last.bytes[id];
  Json json;
  json.begin_object();
  for (const auto& [id, bytes] : in_snapshots) {
    if (!map.volumes.contains(id)) continue;
    json.key(global_id(map, id)).begin_object().put_number("storedSize", last.bytes[id]);
    json.put_number("snapshotsStoredSize", bytes).end_object();
  }
  co_return json.end_object().take();
}

}  // namespace

CallRows page_stored_calls() { return {volumes_stored}; }

}  // namespace sp::mgmt

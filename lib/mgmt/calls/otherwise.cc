// Calls for what this system does otherwise than the one that the API was made for, or not at all.
// Each of them says what is so here, or why it cannot be done.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/context.h"
#include "mgmt/system/departing.h"

namespace sp::mgmt {

namespace {

// With MultiCluster/ the call runs at the owner, and moves the volume to the member that was asked.
Reply volume_acquire(Context& context, VolumeAcquire request) {
  SP_TRY(const map::Volume* const volume, context.volume(request.volume));
  if (context.caller().asker == 0) return context.ok();
  const std::string others = request.on_attached.empty() ? "fail" : request.on_attached;
  return begin_departure(context, {.volume = volume->id,
                                   .to = context.caller().asker,
                                   .on_attached = others,
                                   .may_stay = true,
                                   .is_for_cloud = true});
}

// A snapshot needs the layers below it, not their snapshots: each of those can be deleted at any
// time. So only the order that clients see changes, and nothing is copied.
Reply snapshot_rebase(Context& context, SnapshotRebase request) {
  SP_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  const map::Map& map = context.map();
  const VolumeId id = snapshot->id;
  std::string parent;
  VolumeId layer = 0;
  if (!request.parent.empty()) {
    SP_TRY(const map::Volume* const wanted, context.snapshot(request.parent));
    parent = shown_name(map, *wanted);
    layer = map::layer_of(map, wanted->id);
    const auto below = map::chain_of(map, map::parent_of(map, map::layer_of(map, id)));
    if (std::ranges::count(below, layer) == 0)
      return Error(Code::refused,
                   fmt::format("snapshot '{}' does not stand on '{}': name one of the "
                               "snapshots below it, or none",
                               shown_name(map, *snapshot), parent));
  }
  if (Parents(map, context.index()).of(id) == parent) return context.ok();
  return context.commit(
      map::UpdateVolume{.volume = id, .tags = {{rebase_tag(map, id), std::to_string(layer)}}});
}

}  // namespace

CallRows otherwise_calls() { return {volume_acquire, snapshot_rebase}; }

}  // namespace sp::mgmt

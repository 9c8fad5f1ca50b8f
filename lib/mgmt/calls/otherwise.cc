// Calls for what this system does otherwise than the one that the API was made for, or not at all.
// Each of them says what is so here, or why it cannot be done.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/system/departing.h"
#include "mgmt/views.h"

namespace sp::api {

namespace {

// With MultiCluster/ the call runs at the owner, and moves the volume to the member that was asked.
void volume_acquire(const ContextPtr& context) {
  Fields fields(context->json());
  const std::string others =
      fields.choice("onRemoteAttached", {"fail", "detach", "detachForce", "export"});
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto volume = context->volume(context->argument(0));
  if (!volume.ok()) return context->fail(volume.error());
  const ClusterId asker = context->caller().asker;
  if (asker == 0) return context->reply_ok();
  begin_departure(context, {.volume = (*volume)->id,
                            .to = asker,
                            .on_attached = others.empty() ? "fail" : others,
                            .may_stay = true,
                            .is_for_cloud = true});
}

// A snapshot needs the layers below it, not their snapshots: each of those can be deleted at any
// time. So only the order that clients see changes, and nothing is copied.
void snapshot_rebase(const ContextPtr& context) {
  Fields fields(context->json());
  std::string parent = fields.text("parentName").value_or("");
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto snapshot = context->snapshot(context->argument(0));
  if (!snapshot.ok()) return context->fail(snapshot.error());
  const map::Map& map = context->map();
  const VolumeId id = (*snapshot)->id;
  VolumeId layer = 0;
  if (!parent.empty()) {
    const auto wanted = context->snapshot(parent);
    if (!wanted.ok()) return context->fail(wanted.error());
    parent = shown_name(map, **wanted);
    layer = map::layer_of(map, (*wanted)->id);
    const auto below = map::chain_of(map, map::parent_of(map, map::layer_of(map, id)));
    if (std::ranges::count(below, layer) == 0)
      return context->fail(names::refused,
                           fmt::format("snapshot '{}' does not stand on '{}': name one of the "
                                       "snapshots below it, or none",
                                       shown_name(map, **snapshot), parent));
  }
  if (Parents(map, nullptr, id).of(id) == parent) return context->reply_ok();
  context->command(
      map::UpdateVolume{.volume = id, .tags = {{rebase_tag(map, id), std::to_string(layer)}}},
      [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows otherwise_calls() {
  static constexpr Call rows[] = {
      {"POST", "VolumeAcquire/{volume}", volume_acquire,
       "Move a volume of the system to this cluster.", needs(Role::volumes, Scope::tenants)},
      {"POST", "SnapshotRebase/{snapshot}", snapshot_rebase, "Set the parent of a snapshot.",
       needs(Role::volumes)},
  };
  return rows;
}

}  // namespace sp::api

// Volumes and snapshots that are deleted and can be had back (map/trash.h).
//
// They keep their rows, so servers keep, recover and move what they hold like that of any other.
// check_not_in_trash() stands before all commands: to them there is no such volume.
#include <algorithm>
#include <concepts>
#include <set>
#include <tuple>

#include "cluster/map/bound_snapshots.h"
#include "cluster/map/command_visit.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/trash.h"
#include "platform/base/probe.h"

namespace sp::state {
namespace {

using namespace sp::map;

// Of more than this the oldest go.
constexpr size_t trash_max = 1u << 14;
// What one tenant may keep in a trash that is half full.
constexpr size_t trash_share_of_tenant = 1024;
// Layers of deleted snapshots make a chain longer for as long as they are kept.
constexpr size_t trashed_snapshots_per_volume_max = 64;

// The one that was deleted first among those that are `chosen`; 0: none is.
template <class Chosen>
VolumeId oldest(const Draft& draft, const Chosen& chosen) {
  const Trashed* first = nullptr;
  for (const auto& [id, row] : draft.map().trash) {
    if (!chosen(id)) continue;
    const bool older = first == nullptr || std::tuple(row.deleted_ms, id) <
                                               std::tuple(first->deleted_ms, first->volume);
    if (older) first = &row;
  }
  return first == nullptr ? 0 : first->volume;
}

// A tenant that deletes many volumes must not push those of others out.
void keep_to_share(Draft& draft, const std::string& tenant) {
  const auto& trash = draft.map().trash;
  if (tenant.empty() || trash.size() < trash_max / 2) return;
  const auto is_own = [&](VolumeId id) { return draft.find<Volume>(id)->tenant == tenant; };
  const auto count =
      std::ranges::count_if(trash, [&](const auto& row) { return is_own(row.first); });
  if (static_cast<size_t>(count) >= trash_share_of_tenant)
    drop_volume_rows(draft, oldest(draft, is_own));
}

// Room for one more.
void keep_trash_small(Draft& draft, VolumeId newcomer) {
  const auto& trash = draft.map().trash;
  keep_to_share(draft, draft.find<Volume>(newcomer)->tenant);
  if (trash.size() >= trash_max) drop_oldest_trashed(draft);
  if (!is_snapshot(draft.map(), newcomer)) return;
  const VolumeId source = draft.find<Lineage>(newcomer)->source;
  const auto alike = [&](VolumeId id) {
    const Lineage* const lineage = draft.find<Lineage>(id);
    return lineage != nullptr && lineage->frozen && lineage->source == source;
  };
  const auto count =
      std::count_if(trash.begin(), trash.end(), [&](const auto& row) { return alike(row.first); });
  if (static_cast<size_t>(count) >= trashed_snapshots_per_volume_max)
    drop_volume_rows(draft, oldest(draft, alike));
}

// Snapshots that went with their last volume (map::with_last_child) come back with it, unless
// others have their names.
void restore_bound(Draft& draft, VolumeId volume) {
  // Older beacons take the empty name for one that is in use, and give a name twice. The leader
  // keeps such commands from them (beacon/leader_nodes.cc).
  const bool is_as_older = draft.map().cluster.feature_level < level_of_systems;
  std::set<std::string> given{draft.find<Volume>(volume)->name};
  for (const VolumeId id : bound_in_trash(draft.map(), volume)) {
    const std::string name = draft.find<Trashed>(id)->name;
    if (draft.volume_named(name) != 0) continue;
    const bool is_given_twice = !name.empty() && !given.insert(name).second;
    const bool stays = is_as_older ? name.empty() : is_given_twice;
    if (stays) continue;
    draft.edit<Volume>(id).name = name;
    draft.erase<Trashed>(id);
  }
}

// Calls see(id) for each volume that the command is about.
template <class See>
void see_volumes(const Command& command, const See& see) {
  map::visit(command, [&]<class C>(const C& c) {
    if constexpr (std::is_same_v<C, RestoreVolume> || std::is_same_v<C, DeleteVolume> ||
                  std::is_same_v<C, EndTemporaryLimits>)
      return;
    if constexpr (requires { requires std::same_as<decltype(C::volume), VolumeId>; }) see(c.volume);
    if constexpr (requires { requires std::same_as<decltype(C::snapshot), VolumeId>; })
      see(c.snapshot);
    if constexpr (std::is_same_v<C, MoveVolume>) see(c.parent);
    if constexpr (std::is_same_v<C, PutShare>) see(c.row.volume);
    if constexpr (std::is_same_v<C, OpenCut>)
      for (const auto& item : c.items) see(item.volume);
    if constexpr (std::is_same_v<C, Reassign> || std::is_same_v<C, ReassignBeside>)
      for (const auto& item : c.volumes) see(item.volume);
  });
}

}  // namespace

Status check_not_in_trash(const Draft& draft, const Command& command) {
  const Map& map = draft.map();
  if (map.trash.empty() && map.departures.empty() && map.arrivals.empty()) return {};
  Status status;
  see_volumes(command, [&](VolumeId id) {
    if (is_in_trash(map, id))
      status = no_volume(draft, id);
    else if (status.ok())
      status = check_not_in_transit(draft, id);
  });
  return status;
}

bool drop_oldest_trashed(Draft& draft) {
  const VolumeId id = oldest(draft, [](VolumeId) { return true; });
  if (id != 0) drop_volume_rows(draft, id);
  return id != 0;
}

void drop_trash_of(Draft& draft, GroupId group) {
  std::vector<VolumeId> gone;
  for (const auto& [id, row] : draft.map().trash)
    if (draft.find<Volume>(id)->group == group) gone.push_back(id);
  for (const VolumeId id : gone) drop_volume_rows(draft, id);
}

Status apply_one(Draft& draft, const TrashVolume& command) {
  SP_CHECK(check_deletable(draft, command.volume));
  keep_trash_small(draft, command.volume);
  draft.edit<Trashed>(command.volume) = {command.volume, draft.find<Volume>(command.volume)->name,
                                         command.deleted_ms, command.due_ms};
  draft.edit<Volume>(command.volume).name.clear();
  return {};
}

Status apply_one(Draft& draft, const PurgeVolumes& command) {
  if (command.premise.volumes.empty())
    return Error(Code::invalid, "a deletion of nothing; name at least one volume or snapshot");
  SP_CHECK(check_premise(draft.map(), command.premise));
  for (const Seen& seen : command.premise.volumes)
    SP_CHECK(command.for_good ? state::apply(draft, DeleteVolume{seen.volume})
                              : state::apply(draft, TrashVolume{seen.volume, command.deleted_ms,
                                                                command.due_ms}));
  return {};
}

Status apply_one(Draft& draft, const RestoreVolume& command) {
  const Trashed* const found = draft.find<Trashed>(command.volume);
  if (found == nullptr)
    return Error(Code::not_found,
                 id_text(draft, command.volume) +
                     " is not among the deleted volumes and snapshots that can be restored");
  const std::string name = command.name.empty() ? found->name : command.name;
  if (!name.empty()) {
    const bool snapshot = is_snapshot(draft.map(), command.volume);
    SP_CHECK(check_new_name(draft, (snapshot ? "snapshot '" : "volume '") + name + "'", name,
                            snapshot ? NameStyle::snapshot : NameStyle::dotted));
  }
  draft.edit<Volume>(command.volume).name = name;
  draft.erase<Trashed>(command.volume);
  restore_bound(draft, command.volume);
  SP_PROBE(state_volume_restored);
  return {};
}

}  // namespace sp::state

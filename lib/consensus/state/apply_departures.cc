// Moves to other members, at their source (map/departure.h).
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "cluster/map/bound_snapshots.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/owner.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/replica_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/targets.h"
#include "consensus/state/tenants.h"
#include "consensus/state/trash.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {
namespace {

using namespace sp::map;

Error stale_departure() {
  return {Code::stale, "that step of the move is over, or has not begun; look at the map"};
}

// Of one that is open and in no doubt; or null.
const Departure* running_departure(const Draft& draft, MoveId id) {
  const Departure* const row = draft.find<Departure>(id);
  return row != nullptr && row->is_open() && !row->is_in_doubt ? row : nullptr;
}

Status check_free_to_depart(const Draft& draft, VolumeId id, bool as_snapshot) {
  const Volume* const row = draft.find<Volume>(id);
  if (row == nullptr || is_in_trash(draft.map(), id)) return no_volume(draft, id);
  const std::string who = volume_text(draft, *row);
  SP_CHECK(check_not_in_transit(draft, id));
  if (is_snapshot(draft.map(), id) != as_snapshot)
    return Error(Code::invalid, who + " cannot move in this way");
  SP_CHECK(check_not_moving(draft, who, id));
  SP_CHECK(check_not_trimmed(draft, who, id));
  return as_snapshot ? check_not_in_cut(draft, who, id) : Status();
}

Status check_no_obstacle(const Draft& draft, const std::vector<VolumeId>& ids) {
  for (const VolumeId id : ids) {
    if (const std::string why = obstacle_of(draft.map(), id); !why.empty())
      return Error(Code::refused, volume_text(draft, *draft.find<Volume>(id)) + " " + why);
  }
  return {};
}

// Writes go on. A pass that is still being cut is given up.
void end_cut_of_departure(Draft& draft, MoveId id) {
  const VolumeId cut = draft.find<Departure>(id)->cut;
  if (cut == 0) return;
  const Status closed = apply_one(draft, CloseCut{cut, false});
  SP_ASSERT(closed.ok());
}

void drop_pass_snapshots(Draft& draft, std::vector<VolumeId>& snapshots) {
  for (const VolumeId id : std::exchange(snapshots, {})) drop_hidden_volume(draft, id);
}

void end_reading(Draft& draft, const Departure& departure) {
  if (const VolumeId image = departure.image; image != 0) {
    draft.edit<Departure>(departure.id).image = 0;
    const auto reads_it = [image](const auto& other) { return other.second.image == image; };
    if (std::ranges::none_of(draft.map().departures, reads_it)) detach_mover(draft, image);
  }
  for (const VolumeId id : snapshots_along(draft.map(), departure)) detach_mover(draft, id);
  for (const VolumeId id : departure.pass) detach_mover(draft, id);
}

// A snapshot may have ceased to go along while the mover was reading it.
void end_all_reading(Draft& draft) {
  std::vector<VolumeId> read;
  for (const auto& [key, row] : draft.map().attachments) {
    if (row.device == mover_device && !is_in_transit(draft.map(), row.volume))
      read.push_back(row.volume);
  }
  for (const VolumeId id : read) detach_mover(draft, id);
}

void give_up_departure(Draft& draft, MoveId id) {
  end_cut_of_departure(draft, id);
  Departure& row = draft.edit<Departure>(id);
  end_reading(draft, row);
  drop_pass_snapshots(draft, row.base);
  drop_pass_snapshots(draft, row.pass);
  row.phase = DeparturePhase::cancelled;
}

void forward_attachments(Draft& draft, VolumeId id, ClusterId to) {
  const GlobalId born = born_of(draft.map(), id);
  for (const Attachment& row : attachments_of(draft, id)) {
    if (!SP_PLANTED_BUG(departure_keeps_attachments)) draft.erase<Attachment>({id, row.client});
    if (!follows_move(draft.map(), row)) continue;
    draft.edit<Forward>({id, row.client}) = {id,
                                             row.client,
                                             to,
                                             born.cluster,
                                             born.serial,
                                             draft.find<Volume>(id)->moves + 1,
                                             row.rights == Rights::read_write,
                                             row.state == AttachmentState::detaching,
                                             row.generation_of_device(),
                                             row.device};
  }
}

void hand_rows_over(Draft& draft, MoveId id, std::vector<VolumeId> rows) {
  end_cut_of_departure(draft, id);
  Departure& departure = draft.edit<Departure>(id);
  end_reading(draft, departure);
  drop_pass_snapshots(draft, departure.base);
  rows.insert(rows.end(), departure.volumes.begin(), departure.volumes.end());
  for (const VolumeId bound : bound_across_members(draft.map(), {rows.begin(), rows.end()}))
    draft.edit<Lineage>(bound).delete_at_s = 0;
  keep_for_tokens(draft, rows);
  for (const VolumeId row : rows) {
    keep_export_behind(draft, row, departure.to);
    forward_attachments(draft, row, departure.to);
    draft.edit<Volume>(row).transit = id;
    if (draft.map().cluster.feature_level >= level_of_locks)
      draft.edit<Volume>(row).tags.erase(lock_tag);
  }
  departure.phase = DeparturePhase::handed_over;
}

// The snapshots that were just handed over, and are the nearest one below a clone that stays. Not
// those whose own volume, or a later snapshot of it, stays too: that would keep the replica for
// ever.
std::set<VolumeId> images_with_clones_here(const Map& map, const std::vector<VolumeId>& snapshots) {
  if (snapshots.empty()) return {};
  std::map<VolumeId, VolumeId> nearest;  // by layer
  for (const VolumeId id : snapshots) nearest[layer_of(map, id)] = id;
  std::set<VolumeId> of_replicas;  // layers
  for (const auto& [id, replica] : map.replicas) of_replicas.insert(layer_of(map, id));
  // A layer has a higher id than its parent.
  for (const auto& [id, layer] : map.layers) {
    const auto below = nearest.find(layer.parent);
    if (below == nearest.end()) continue;
    // The replica of a later snapshot of the same volume is the image of the clones above it.
    if (!of_replicas.contains(id) || layer.writer != writer_of(map, layer_of(map, below->second)))
      nearest.try_emplace(id, below->second);
  }
  std::set<VolumeId> images, below_own_family;
  for (const auto& [id, lineage] : map.lineages) {
    const auto image = nearest.find(lineage.layer);
    const auto row = map.volumes.find(id);
    if (image == nearest.end() || row == map.volumes.end() || has_departed(map, row->second))
      continue;
    if (family_of(map, id) != family_of(map, image->second))
      images.insert(image->second);
    else if (!is_in_trash(map, id))
      below_own_family.insert(image->second);
  }
  for (const VolumeId image : below_own_family) images.erase(image);
  return images;
}

// A snapshot without a name or a tenant, which has the content of this row.
Result<VolumeId> keep_content(Draft& draft, VolumeId of, std::map<std::string, std::string> tags,
                              int64_t delete_at_s) {
  SP_TRY(const VolumeId id, new_volume_id(draft, id_text(draft, of)));
  const Volume old = *draft.find<Volume>(of);
  const VolumeId layer = lineage_of(draft, of).layer;
  take_hold_of_layer(draft, layer);
  draft.edit<Lineage>(id) = {
      .volume = id, .layer = layer, .frozen = true, .source = id, .delete_at_s = delete_at_s};
  draft.edit<Volume>(id) = {.id = id,
                            .size_bytes = old.size_bytes,
                            .template_name = old.template_name,
                            .group = old.group,
                            .root = old.root,
                            .created_ms = old.created_ms,
                            .tags = std::move(tags)};
  return id;
}

// Without it, the oldest clone would be billed for the image, and each clone that moves later would
// arrive as a full copy. A move does not fail for lack of it.
void leave_replica_behind(Draft& draft, VolumeId image) {
  const GlobalId born = born_of(draft.map(), image);
  const auto id = keep_content(
      draft, image, {{std::string(replica_tag), global_id_text(born.cluster, born.serial)}},
      with_last_child);
  if (id.ok()) draft.edit<Replica>(*id) = {*id, born.cluster, born.serial};
}

// An intruder can add a member of their own. So the content of a locked snapshot stays here too.
// Its date has come already, so it goes when its lock ends.
Status leave_stand_in(Draft& draft, const Volume& locked, int64_t moved_ms) {
  std::map<std::string, std::string> tags = locked.tags;
  std::erase_if(tags, [](const auto& tag) {
    return tag.first.starts_with("sp-") && tag.first != lock_tag && tag.first != "sp-unfrozen";
  });
  tags[stand_in_tag] = global_id_text(draft.map(), locked.id);
  if (!locked.tenant.empty())
    tags[owner_tag] = owner_to_tag(owner_named(draft.map(), locked.tenant));
  SP_CHECK(keep_content(draft, locked.id, std::move(tags), std::max<int64_t>(moved_ms / 1000, 1)));
  return {};
}

bool can_hand_over(const Map& map, const Departure& departure,
                   const std::vector<VolumeId>& snapshots) {
  return std::ranges::is_sorted(snapshots) &&
         std::ranges::includes(snapshots_along(map, departure), snapshots) &&
         (departure.snapshot == 0 || std::ranges::binary_search(snapshots, departure.snapshot));
}

// The rebuild has lost the hand-over. The destination has said that it has the volumes and these
// snapshots, so there is no hold and no manifest to compare.
Status hand_over_again(Draft& draft, const Departure& departure, const HandOver& command) {
  if (command.hold != 0 || command.checksum != 0 || !departure.is_open() ||
      !can_hand_over(draft.map(), departure, command.snapshots))
    return stale_departure();
  for (const VolumeId id : departure.volumes) {
    if (departure.cut == 0) SP_CHECK(check_not_in_cut(draft, id_text(draft, id), id));
  }
  hand_rows_over(draft, departure.id, command.snapshots);
  draft.edit<Departure>(departure.id).is_in_doubt = false;
  // The destination does not know the services that were chosen since the rebuild.
  for (const VolumeId id : departure.volumes) {
    const VolumeId key = export_key(draft.map(), id);
    if (draft.find<RemoteExport>(key) != nullptr) choose_service_again(draft, key);
  }
  return {};
}

// A new row takes over its layer. The data may have been freed, so nothing may take that row for a
// recovery point, or bill it.
Status retire_row(Draft& draft, VolumeId id, ClusterId owner) {
  SP_CHECK(keep_content(draft, id,
                        {{"salvaged", "outdated"}, {"was", global_id_text(draft.map(), id)}}, 0));
  draft.erase<Shadow>(draft.find<Volume>(id)->name);
  const VolumeId key = export_key(draft.map(), id);
  keep_export_behind(draft, id, owner);
  keep_for_tokens(draft, {id});
  drop_hidden_volume(draft, id);
  if (draft.find<RemoteExport>(key) != nullptr) choose_service_again(draft, key);
  return {};
}

}  // namespace

Status apply_one(Draft& draft, const RetireOutdated& command) {
  SP_CHECK(check_other_member(draft, command.owner));
  if (command.serial_last > draft.map().cluster.volume_last && command.serial_last < hole_bit)
    draft.edit_cluster().volume_last = command.serial_last;
  bool has_skipped = false;
  for (const auto& [id, moves] : command.items) {
    const Volume* const row = draft.find<Volume>(id);
    if (row == nullptr || row->moves >= moves || row->transit != 0) continue;
    // A state that was restored without a rebuild has no doubt about its moves.
    if (const Departure* const departure = departure_of(draft.map(), id)) {
      if (departure->is_in_doubt) continue;
      give_up_departure(draft, departure->id);
    }
    if (in_open_cut(draft.map(), id)) continue;
    if (is_in_trash(draft.map(), id)) {
      drop_volume_rows(draft, id);
      continue;
    }
    const Move* move = draft.find<Move>(id);
    if (move == nullptr) move = move_that_needs(draft.map(), id);
    if (move != nullptr && !apply_one(draft, CancelMove{move->volume}).ok()) continue;
    if (draft.find<Volume>(id) == nullptr) continue;
    // The row gets a new id. Members that have not answered yet may have later serials.
    constexpr VolumeId serials_skipped = 1u << 16;
    if (!std::exchange(has_skipped, true) && draft.map().cluster.volume_last < hole_bit / 2)
      draft.edit_cluster().volume_last += serials_skipped;
    SP_CHECK(retire_row(draft, id, command.owner));
  }
  return {};
}

Status apply_one(Draft& draft, const BeginDeparture& command) {
  const Departure& asked = command.row;
  const bool is_ascending =
      std::ranges::adjacent_find(asked.volumes, std::greater_equal()) == asked.volumes.end();
  if (asked.id == 0 || !is_ascending || asked.volumes.empty() == (asked.snapshot == 0) ||
      draft.find<Departure>(asked.id) != nullptr || draft.find<Arrival>(asked.id) != nullptr)
    return Error(Code::invalid, "this is no valid move");
  SP_CHECK(check_other_member(draft, asked.to));
  if (asked.volumes.size() > departure_volumes_max)
    return Error(Code::refused, fmt::format("at most {} volumes move together, and these are {}",
                                            departure_volumes_max, asked.volumes.size()));
  if (draft.map().departures.size() >= departures_max)
    return Error(Code::transient,
                 fmt::format("{} moves are under way; wait for some of them", departures_max));
  for (const VolumeId id : asked.volumes) SP_CHECK(check_free_to_depart(draft, id, false));
  if (asked.snapshot != 0) SP_CHECK(check_free_to_depart(draft, asked.snapshot, true));
  draft.edit<Departure>(asked.id) = {.id = asked.id,
                                     .to = asked.to,
                                     .volumes = asked.volumes,
                                     .snapshot = asked.snapshot,
                                     .entity = asked.entity,
                                     .template_name = asked.template_name,
                                     .pace = asked.pace,
                                     .started_ms = asked.started_ms,
                                     .begun_index = draft.map().index,
                                     .keeps_protection = asked.keeps_protection,
                                     .keeps_machine = asked.keeps_machine};
  return {};
}

Status apply_one(Draft& draft, const CancelDeparture& command) {
  const Departure* const row = draft.find<Departure>(command.id);
  if (row == nullptr) return Error(Code::not_found, "that move is over");
  if (row->phase == DeparturePhase::cancelled) return {};
  if (row->is_in_doubt)
    return Error(Code::transient, "the other member has to say first whether that move is over");
  if (!row->is_open() && !SP_PLANTED_BUG(departure_cancelled_after_hand_over))
    return Error(Code::refused, "it has moved already; move it back");
  if (!row->is_open())
    for (const VolumeId id : row->volumes) draft.edit<Volume>(id).transit = 0;
  SP_PROBE(departure_cancelled);
  // Else the move would begin again by itself.
  for (const VolumeId id : row->volumes) {
    for (const Attachment& attachment : attachments_of(draft, id))
      draft.edit<Attachment>({id, attachment.client}).pulls = false;
  }
  give_up_departure(draft, command.id);
  return {};
}

Status apply_one(Draft& draft, const ReadForDeparture& command) {
  const Departure* const found = running_departure(draft, command.id);
  if (found == nullptr) return stale_departure();
  if (draft.find<Node>(service_of_client(command.client).node) == nullptr ||
      draft.map().service_of(command.client).instance == 1)
    return Error(Code::invalid, fmt::format("client {} is no mover", command.client));
  const std::vector<VolumeId> along = snapshots_along(draft.map(), *found);
  end_reading(draft, *found);
  for (const VolumeId id : command.snapshots) {
    const bool is_of_pass =
        found->phase != DeparturePhase::settling && std::ranges::count(found->pass, id) != 0;
    if (!is_of_pass && !std::ranges::binary_search(along, id)) {
      const auto images = images_of(draft.map(), *found, along);
      if (found->image != 0 ||
          std::ranges::none_of(images, [id](const auto& image) { return image.second == id; }))
        return stale_departure();
      draft.edit<Departure>(command.id).image = id;
      // A new generation would fence the other move that reads it.
      if (draft.find<Attachment>({id, command.client}) != nullptr) continue;
    }
    if (auto attached = attach_mover(draft, id, command.client, Rights::read_only); !attached.ok())
      return std::move(attached).error();
  }
  draft.edit<Departure>(command.id).reader = command.client;
  return {};
}

Status apply_one(Draft& draft, const BeginDeparturePass& command) {
  const Departure* const found = running_departure(draft, command.id);
  if (found == nullptr || !found->pass.empty() || found->volumes.empty()) return stale_departure();
  if (command.hold_ms != 0) SP_CHECK(check_no_obstacle(draft, found->volumes));
  VolumeId cut = 0;
  for (const VolumeId id : found->volumes) {
    const Volume volume = *draft.find<Volume>(id);
    const std::string who = volume_text(draft, volume);
    SP_CHECK(check_not_in_cut(draft, who, id));
    SP_CHECK(check_sets_decide(draft, who, volume.group));
    SP_CHECK(add_to_cut(draft, volume, {id, "", {}, 0}, command.begun_ms, cut));
    Volume& snapshot = draft.edit<Volume>(draft.map().cluster.volume_last);
    snapshot.limits = {};
    snapshot.tenant.clear();
    snapshot.transit = command.id;
  }
  Departure& row = draft.edit<Departure>(command.id);
  row.phase = DeparturePhase::settling;
  row.pass = draft.find<Cut>(cut)->snapshots;
  row.cut = cut;
  row.hold_ms = command.hold_ms;
  return {};
}

bool close_cut_of_departure(Draft& draft, const Cut& cut, bool taken) {
  const Departure* const found = departure_with_cut(draft.map(), cut.id);
  if (found == nullptr) return false;
  Departure& row = draft.edit<Departure>(found->id);
  const bool holds = taken && row.hold_ms != 0;
  if (!taken && !cut.snapshots.empty()) row.pass.clear();
  // The mover asks again for an attachment that it lacks.
  if (taken && row.reader != 0)
    for (const VolumeId id : row.pass) (void)attach_mover(draft, id, row.reader, Rights::read_only);
  for (const VolumeId id : row.volumes) lineage_of(draft, id).cut = holds ? cut.id : 0;
  if (holds) {
    draft.edit<Cut>(cut.id) = {cut.id, cut.opened_ms, row.volumes, {}};
    row.phase = DeparturePhase::held;
    return true;
  }
  draft.erase<Cut>(cut.id);
  row.phase = DeparturePhase::copying;
  row.cut = row.hold_ms = 0;
  return true;
}

Status apply_one(Draft& draft, const EndDeparturePass& command) {
  const Departure* const found = running_departure(draft, command.id);
  if (found == nullptr || found->phase == DeparturePhase::settling || found->pass.empty() ||
      found->pass.front() != command.cut)
    return stale_departure();
  end_cut_of_departure(draft, command.id);
  Departure& row = draft.edit<Departure>(command.id);
  end_reading(draft, row);
  drop_pass_snapshots(draft, row.base);
  row.base = std::exchange(row.pass, {});
  return {};
}

Status apply_one(Draft& draft, const HandOver& command) {
  if (const Departure* const row = draft.find<Departure>(command.id);
      row != nullptr && row->is_in_doubt)
    return hand_over_again(draft, *row, command);
  const Departure* const found = running_departure(draft, command.id);
  if (found == nullptr) return stale_departure();
  const bool still_holds = found->phase == DeparturePhase::held && found->cut == command.hold;
  if (!found->volumes.empty() && !still_holds && !SP_PLANTED_BUG(departure_ignores_end_of_hold))
    return Error(Code::stale, "the writes could not be held for so long");
  if (!can_hand_over(draft.map(), *found, command.snapshots))
    return Error(Code::stale, "a snapshot has changed meanwhile");
  SP_CHECK(check_no_obstacle(draft, found->volumes));
  SP_CHECK(check_no_obstacle(draft, command.snapshots));
  if (checksum_of(manifest_of(draft.map(), *found, command.snapshots)) != command.checksum &&
      !SP_PLANTED_BUG(departure_ignores_manifest))
    return Error(Code::stale, "a volume has changed meanwhile");
  SP_PROBE(departure_handed_over);
  std::vector<Volume> locked;
  for (const VolumeId id : command.snapshots)
    if (is_locked(draft.map(), id)) locked.push_back(*draft.find<Volume>(id));
  hand_rows_over(draft, command.id, command.snapshots);
  // Not after a rebuild, because the data of the images may have been freed by then.
  for (const VolumeId image : images_with_clones_here(draft.map(), command.snapshots))
    leave_replica_behind(draft, image);
  for (const Volume& row : locked) SP_CHECK(leave_stand_in(draft, row, found->started_ms));
  return {};
}

Status apply_one(Draft& draft, const EndDeparture& command) {
  const Departure* const found = draft.find<Departure>(command.id);
  if (found == nullptr || (found->is_open() && command.has_arrived)) return stale_departure();
  if (found->is_open()) give_up_departure(draft, command.id);
  if (found->phase == DeparturePhase::handed_over) {
    std::vector<VolumeId> rows = snapshots_along(draft.map(), *found);
    rows.insert(rows.end(), found->volumes.begin(), found->volumes.end());
    drop_pass_snapshots(draft, draft.edit<Departure>(command.id).pass);
    const char* const content = found->is_in_doubt ? "doubtful" : "complete";
    for (const VolumeId id : rows) {
      // The name goes on meaning this volume, which is elsewhere now.
      if (command.has_arrived) draft.erase<Shadow>(draft.find<Volume>(id)->name);
      command.has_arrived ? drop_hidden_volume(draft, id) : salvage(draft, id, content);
    }
  }
  draft.erase<Departure>(command.id);
  if (draft.map().departures.empty()) end_all_reading(draft);
  return {};
}

// Volumes in doubt may have been written in the destination, and their data here may have been
// freed. So they count as handed over.
Status abandon_departure(Draft& draft, MoveId id) {
  const Departure departure = *draft.find<Departure>(id);
  if (departure.is_open() && departure.is_in_doubt) {
    for (const VolumeId volume : departure.volumes) {
      if (in_open_cut(draft.map(), volume))
        SP_CHECK(apply_one(draft, CloseCut{draft.find<Lineage>(volume)->cut, false}));
    }
    hand_rows_over(draft, id, snapshots_along(draft.map(), *draft.find<Departure>(id)));
  }
  return apply_one(draft, EndDeparture{id, false});
}

Status apply_one(Draft& draft, const DropForwards& command) {
  for (const auto& key : command.keys) draft.erase<Forward>(key);
  return {};
}

}  // namespace sp::state

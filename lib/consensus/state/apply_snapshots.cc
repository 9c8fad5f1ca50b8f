// Snapshots, clones, rollback.
#include <set>

#include "cluster/map/departure_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/tenant_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/layers.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/trash.h"

namespace sp::state {
namespace {

using namespace sp::map;

Result<const Volume*> snapshot_row(const Draft& draft, VolumeId id) {
  const Volume* const row = draft.find<Volume>(id);
  if (row == nullptr) return no_volume(draft, id);
  const std::string who = volume_text(draft, *row);
  if (!is_snapshot(draft.map(), id))
    return Error(Code::refused, who + " is no snapshot; take one of it first");
  SP_CHECK(check_not_in_cut(draft, who, id));
  return row;
}

// What is deleted is in nobody's way.
Status check_layers(Draft& draft) {
  while (draft.map().layers.size() >= limits::layers_max && drop_oldest_trashed(draft)) {
  }
  if (draft.map().layers.size() < limits::layers_max) return {};
  return Error(Code::no_space,
               "the cluster keeps " + std::to_string(limits::layers_max) +
                   " layers of snapshots, which is the most; delete volumes that stand on many, or "
                   "give them content of their own ('sp-volume rebase')");
}

Status check_depth(Draft& draft, const std::string& who, VolumeId layer) {
  SP_CHECK(check_layers(draft));
  uint32_t depth = 0;
  for (VolumeId at = layer; at != 0; at = parent_of(draft.map(), at)) ++depth;
  if (depth < limits::layers_per_chain_max) return {};
  return Error(Code::no_space,
               who + " stands on " + std::to_string(depth) +
                   " layers, which is the most; give it content of its own ('sp-volume rebase')");
}

Status open_for(Draft& draft, const OpenCut::Item& item, int64_t created_ms, VolumeId& cut,
                std::set<std::string>& names, std::set<VolumeId>& volumes) {
  const Volume* const found = draft.find<Volume>(item.volume);
  if (found == nullptr) return no_volume(draft, item.volume);
  const Volume source = *found;
  const std::string of = volume_text(draft, source), who = "snapshot '" + item.name + "'";
  if (is_snapshot(draft.map(), source.id))
    return Error(Code::refused, of + " does not change; there is no need for another one of it");
  if (!volumes.insert(source.id).second)
    return Error(Code::invalid, of + " is named twice; name it once");
  SP_CHECK(check_not_in_doubt(draft, of, source.id));
  SP_CHECK(check_not_in_cut(draft, of, source.id));
  SP_CHECK(check_not_trimmed(draft, of, source.id));
  if (const Move* const move = move_that_needs(draft.map(), source.id))
    return Error(Code::refused, of + " is what " +
                                    volume_text(draft, *draft.find<Volume>(move->volume)) +
                                    " is being copied to; take a snapshot of that");
  SP_CHECK(check_new_name(draft, who, item.name, NameStyle::snapshot));
  if (!names.insert(item.name).second)
    return Error(Code::invalid, who + " is named twice; choose another name");
  SP_CHECK(check_tags(item.tags));
  SP_CHECK(check_depth(draft, of, layer_of(draft.map(), source.id)));
  return add_to_cut(draft, source, item, created_ms, cut);
}

}  // namespace

Status add_to_cut(Draft& draft, const Volume& source, const OpenCut::Item& item, int64_t opened_ms,
                  VolumeId& cut) {
  SP_CHECK(check_layers(draft));
  SP_TRY(const VolumeId id, new_volume_id(draft, "a snapshot of " + volume_text(draft, source)));
  if (cut == 0) cut = id;
  Volume& row = draft.edit<Volume>(id);
  row = source;
  row.id = id;
  row.born_in = row.born_as = row.moves = 0;
  row.name = item.name;
  row.created_ms = opened_ms;
  row.temporary = {};
  row.tags.clear();
  for (const auto& [key, value] : item.tags)
    if (!value.empty()) row.tags.emplace(key, value);
  // A command can wait for any time before it is agreed, so the lock begins here.
  if (const Lock asked = lock_in(row.tags);
      asked.minutes != 0 && draft.map().cluster.feature_level >= level_of_locks)
    row.tags[lock_tag] = Lock::from_now(draft.map(), asked.minutes).text();
  Lineage& of_source = lineage_of(draft, source.id);
  of_source.cut = cut;
  take_hold_of_layer(draft, of_source.layer);
  Lineage& lineage = draft.edit<Lineage>(id);
  lineage.volume = id;
  lineage.layer = draft.find<Lineage>(source.id)->layer;
  lineage.frozen = true;
  lineage.source = source.id;
  lineage.cut = cut;
  lineage.delete_at_s = item.delete_at_s;
  Cut& opened = draft.edit<Cut>(cut);
  opened.id = cut;
  opened.opened_ms = opened_ms;
  opened.volumes.push_back(source.id);
  opened.snapshots.push_back(id);
  return {};
}

Status apply_one(Draft& draft, const OpenCut& command) {
  if (command.items.empty())
    return Error(Code::invalid, "a snapshot of no volume; name at least one");
  VolumeId cut = 0;
  std::set<std::string> names;
  std::set<VolumeId> volumes;
  for (const OpenCut::Item& item : command.items)
    SP_CHECK(open_for(draft, item, command.created_ms, cut, names, volumes));
  return {};
}

// It is a snapshot from now on, so that nobody attaches it for writing.
Status apply_one(Draft& draft, const FreezeVolume& command) {
  const Volume* const volume = draft.find<Volume>(command.volume);
  if (volume == nullptr) return no_volume(draft, command.volume);
  const std::string who = volume_text(draft, *volume);
  if (is_snapshot(draft.map(), command.volume))
    return Error(Code::refused, who + " is a snapshot already");
  SP_CHECK(check_not_in_cut(draft, who, command.volume));
  SP_CHECK(check_not_moving(draft, who, command.volume));
  if (!volume->name.empty() || !serves_clouds(draft))
    SP_CHECK(check_name("snapshot", volume->name, NameStyle::snapshot));
  SP_CHECK(check_not_trimmed(draft, who, command.volume));
  SP_CHECK(check_detached(draft, who, command.volume));
  if (volume->temporary.length_s != 0) draft.edit<Volume>(command.volume).temporary = {};
  // Whoever writes to a volume may tag it.
  if (draft.map().cluster.feature_level >= level_of_locks)
    draft.edit<Volume>(command.volume).tags.erase(lock_tag);
  Lineage& lineage = lineage_of(draft, command.volume);
  lineage.frozen = true;
  lineage.cut = command.volume;
  lineage.delete_at_s = command.delete_at_s;
  draft.edit<Cut>(command.volume) = {
      command.volume, command.opened_ms, {command.volume}, {command.volume}};
  return {};
}

Status apply_one(Draft& draft, const CloseCut& command) {
  const Cut* const found = draft.find<Cut>(command.cut);
  if (found == nullptr)
    return Error(Code::not_found, "no cut " + std::to_string(command.cut) + " is open");
  const Cut cut = *found;
  if (cut.snapshots.empty() && draft.find<Move>(cut.volumes.front()) != nullptr)
    return close_cut_of_move(draft, cut, command.taken);
  if (cut.snapshots.empty()) {
    if (command.taken) return Error(Code::stale, "the volumes are held already");
    close_cut_of_departure(draft, cut, false);
    return {};
  }
  for (size_t i = 0; i < cut.volumes.size(); ++i) {
    const VolumeId volume = cut.volumes[i], snapshot = cut.snapshots[i];
    Lineage& lineage = draft.edit<Lineage>(volume);
    lineage.cut = 0;
    if (volume == snapshot) {  // FreezeVolume
      lineage.frozen = command.taken;
      if (command.taken)
        lineage.source = volume;
      else
        lineage.delete_at_s = 0;
    } else if (command.taken) {
      draft.edit<Lineage>(snapshot).cut = 0;
      const VolumeId layer = draft.edit_cluster().volume_last += 1;
      put_layer_above(draft, volume, draft.find<Lineage>(volume)->layer, layer);
    } else {
      draft.erase<Volume>(snapshot);
      let_go_of_layer(draft, snapshot);
    }
  }
  draft.erase<Cut>(command.cut);
  if (!close_cut_of_departure(draft, cut, command.taken)) pass_was_cut(draft, cut, command.taken);
  return {};
}

Status apply_one(Draft& draft, const CloneVolume& command) {
  const std::string who = new_volume_text(command.name);
  SP_TRY(const Volume* found, snapshot_row(draft, command.snapshot));
  const Volume source = *found;
  SP_CHECK(check_name_of_new(draft, command.name));
  const uint64_t size_bytes = command.size_bytes != 0 ? command.size_bytes : source.size_bytes;
  SP_CHECK(check_size(who, size_bytes));
  if (size_bytes < source.size_bytes)
    return Error(Code::refused, who + " would be smaller than " + volume_text(draft, source) +
                                    ", which it is made of; give at least " +
                                    std::to_string(source.size_bytes) + " bytes");
  SP_CHECK(check_tags(command.tags));
  const VolumeId parent = layer_of(draft.map(), source.id);
  SP_CHECK(check_depth(draft, who, parent));
  if (size_bytes > source.size_bytes) note_growth(draft, source);
  SP_TRY(const VolumeId id, new_volume_id(draft, who));
  Volume& row = draft.edit<Volume>(id);
  row = source;
  row.id = id;
  row.born_in = row.born_as = row.moves = 0;
  row.name = command.name;
  row.size_bytes = size_bytes;
  row.created_ms = command.created_ms;
  if (!command.tenant.empty() || command.has_no_tenant) row.tenant = command.tenant;
  row.limits = wanted_limits(draft, command.limits, source.limits);
  row.tags.clear();
  for (const auto& [key, value] : command.tags)
    if (!value.empty()) row.tags.emplace(key, value);
  // At the other site the volume may have got another owner since the base was made.
  if (command.tenant.empty() && is_work_volume(row)) row.tenant.clear();
  ++draft.edit<Layer>(parent).children;
  Lineage& lineage = lineage_of(draft, id);
  lineage.source = source.id;
  draft.edit<Layer>(id).parent = parent;
  return {};
}

Status apply_one(Draft& draft, const RevertVolume& command) {
  const Volume* const volume = draft.find<Volume>(command.volume);
  if (volume == nullptr) return no_volume(draft, command.volume);
  const std::string who = volume_text(draft, *volume);
  SP_TRY(const Volume* snapshot, snapshot_row(draft, command.snapshot));
  if (is_snapshot(draft.map(), command.volume))
    return Error(Code::refused, who + " does not change; make a volume of it instead");
  if (volume->root != snapshot->root || volume->group != snapshot->group)
    return Error(Code::refused, who + " and " + volume_text(draft, *snapshot) +
                                    " have nothing in common; make a volume of that instead");
  SP_CHECK(check_not_in_cut(draft, who, command.volume));
  SP_CHECK(check_not_moving(draft, who, command.volume));
  SP_CHECK(check_detached(draft, who, command.volume));
  const VolumeId parent = layer_of(draft.map(), command.snapshot);
  SP_CHECK(check_depth(draft, who, parent));
  const uint64_t size_bytes = snapshot->size_bytes;
  SP_TRY(const VolumeId layer, new_volume_id(draft, who));
  put_layer_above(draft, command.volume, parent, layer);
  draft.erase<Trim>(command.volume);
  draft.edit<Volume>(command.volume).size_bytes = size_bytes;
  return {};
}

// Nobody has the volume attached, and who attaches it later knows of this: so, unlike at the end of
// a move, no server answers for it at the old disk sets.
Status apply_one(Draft& draft, const RevertAcross& command) {
  const Volume* const volume = draft.find<Volume>(command.volume);
  if (volume == nullptr) return no_volume(draft, command.volume);
  SP_TRY(const Volume* snapshot, snapshot_row(draft, command.snapshot));
  const std::string who = volume_text(draft, *volume);
  // It could go with the move that it was taken for.
  if (move_that_needs(draft.map(), command.snapshot) != nullptr)
    return check_not_moving(draft, volume_text(draft, *snapshot), command.snapshot);
  MoveVolume back{command.volume, volume->template_name, 0, {}, command.started_ms};
  if (const Move* const move = draft.find<Move>(command.volume)) {
    if (move->phase == MovePhase::switched)
      return Error(Code::transient, who + " is changing its disks just now; try again soon");
    back.template_name = draft.find<Volume>(move->copy)->template_name;
    back.pace = move->pace;
    SP_CHECK(apply_one(draft, CancelMove{command.volume}));
  }
  Volume& row = draft.edit<Volume>(command.volume);
  row.root = snapshot->root;
  row.group = snapshot->group;
  row.template_name = snapshot->template_name;
  SP_CHECK(apply_one(draft, RevertVolume{command.volume, command.snapshot}));
  return back.template_name == snapshot->template_name ? Status() : apply_one(draft, back);
}

Status apply_one(Draft& draft, const UpdateSnapshot& command) {
  const Volume* const row = draft.find<Volume>(command.snapshot);
  if (row == nullptr) return no_volume(draft, command.snapshot);
  if (!is_snapshot(draft.map(), command.snapshot))
    return Error(Code::refused, volume_text(draft, *row) + " is no snapshot");
  SP_CHECK(check_not_in_doubt(draft, volume_text(draft, *row), row->id));
  if (command.delete_at_s != 0)
    SP_CHECK(check_not_moving(draft, volume_text(draft, *row), row->id));
  SP_CHECK(check_date_of_locked(draft.map(), row->id, command.delete_at_s));
  draft.edit<Lineage>(command.snapshot).delete_at_s = command.delete_at_s;
  return {};
}

Status apply_one(Draft& draft, const RedateSnapshot& command) {
  SP_CHECK(check_premise(draft.map(), {{command.seen}, {}}));
  return state::apply(draft, UpdateSnapshot{command.seen.volume, command.delete_at_s});
}

Status apply_one(Draft& draft, const SpliceLayers& command) {
  const size_t ended = end_trims(draft, command.layers) + end_codings(draft, command.layers) +
                       end_thawings(draft, command.layers);
  if (splice_layers(draft, command.layers) + ended > 0) return {};
  return Error(Code::stale, "none of these layers is to be merged; look at the newest map");
}

}  // namespace sp::state

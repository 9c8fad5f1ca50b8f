// Volumes. What a snapshot and a volume have in common is here too; the rest: apply_snapshots.cc.
#include "cluster/map/departure_rules.h"
#include "cluster/map/global_id.h"
#include "cluster/map/limit_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/taken_of.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/system_ties.h"
#include "consensus/state/targets.h"
#include "consensus/state/trash.h"

namespace sp::state {

using namespace sp::map;

Error no_template(const std::string& name) {
  return {Code::not_found, "template '" + name + "' does not exist"};
}

std::string id_text(const Draft& draft, VolumeId id) {
  return "~" + global_id_text(draft.map(), id);
}

Error no_volume(const Draft& draft, VolumeId id) {
  return {Code::not_found, "volume " + id_text(draft, id) + " does not exist"};
}

std::string volume_text(const Draft& draft, const Volume& volume) {
  const std::string what = is_snapshot(draft.map(), volume.id) ? "snapshot " : "volume ";
  return what + (volume.name.empty() ? id_text(draft, volume.id) : "'" + volume.name + "'");
}

std::string new_volume_text(const std::string& name) {
  return name.empty() ? "the new volume" : "volume '" + name + "'";
}

Status check_new_name(const Draft& draft, const std::string& who, const std::string& name,
                      NameStyle style) {
  SP_CHECK(check_name(style == NameStyle::snapshot ? "snapshot" : "volume", name, style));
  if (draft.volume_named(name) != 0)
    return Error(Code::exists, who + " exists already; choose another name");
  return {};
}

Status check_name_of_new(const Draft& draft, const std::string& name) {
  if (name.empty() && draft.map().cluster.feature_level >= level_of_moves) return {};
  return check_new_name(draft, "volume '" + name + "'", name);
}

Status check_detached(Draft& draft, const std::string& who, VolumeId volume) {
  SP_CHECK(check_not_exported(draft, who, volume));
  drop_abandoned(draft, volume);
  detach_mover(draft, volume);
  const auto& attachments = draft.map().attachments;
  const auto first = attachments.lower_bound({volume, 0});
  if (first == attachments.end() || first->first.first != volume) return {};
  return Error(Code::refused, who + " is attached at client " +
                                  std::to_string(first->first.second) + "; detach it first");
}

Result<VolumeId> new_volume_id(Draft& draft, const std::string& who) {
  const VolumeId last = draft.map().cluster.volume_last;
  const size_t count = draft.map().volumes.size() - draft.map().trash.size();
  if (count >= limits::volumes_max || last + 1 >= hole_bit)
    return Error(Code::no_space, who + ": there are too many volumes; delete some");
  return draft.edit_cluster().volume_last = last + 1;
}

Limits wanted_limits(const Draft& draft, const Limits& wanted, const Limits& inherited) {
  const bool whole = draft.map().cluster.feature_level >= level_of_moves;
  return whole ? wanted : wanted.or_else(inherited);
}

Status apply_one(Draft& draft, const CreateVolume& command) {
  const std::string who = new_volume_text(command.name);
  SP_CHECK(check_name_of_new(draft, command.name));
  const Template* used = draft.find<Template>(command.template_name);
  if (used == nullptr) return no_template(command.template_name);
  const uint64_t size_bytes = command.size_bytes != 0 ? command.size_bytes : used->size_bytes;
  if (size_bytes == 0) return Error(Code::invalid, who + ": give a size; its template has none");
  SP_CHECK(check_size(who, size_bytes));
  SP_CHECK(check_tags(command.tags));
  SP_TRY(const VolumeId id, new_volume_id(draft, who));
  Volume& row = draft.edit<Volume>(id);
  row.id = row.root = id;
  row.name = command.name;
  row.size_bytes = size_bytes;
  row.template_name = used->name;
  row.group = used->group;
  row.created_ms = command.created_ms;
  row.tenant = command.tenant;
  row.limits = wanted_limits(draft, command.limits, used->limits);
  for (const auto& [key, value] : command.tags)
    if (!value.empty()) row.tags.emplace(key, value);
  return {};
}

Status apply_one(Draft& draft, const UpdateVolume& command) {
  if (draft.find<Volume>(command.volume) == nullptr) return no_volume(draft, command.volume);
  const bool fixed = command.size_bytes || (command.limits && !serves_clouds(draft));
  if (is_snapshot(draft.map(), command.volume) && fixed)
    return Error(
        Code::refused,
        volume_text(draft, *draft.find<Volume>(command.volume)) +
            " is a snapshot, whose size does not change, nor its limits below feature level 8");
  Volume& row = draft.edit<Volume>(command.volume);
  const std::string who = volume_text(draft, row);
  SP_CHECK(check_not_in_doubt(draft, who, row.id));
  if (command.rename && *command.rename != row.name) {
    const bool snapshot = is_snapshot(draft.map(), row.id);
    const bool unnamed = command.rename->empty() && serves_clouds(draft);
    if (!unnamed)
      SP_CHECK(check_name(snapshot ? "snapshot" : "volume", *command.rename,
                          snapshot ? NameStyle::snapshot : NameStyle::dotted));
    if (!unnamed && draft.volume_named(*command.rename) != 0)
      return Error(Code::exists,
                   who + " cannot become '" + *command.rename + "': that exists already");
    row.name = *command.rename;
  }
  if (command.size_bytes) {
    SP_CHECK(check_size(who, *command.size_bytes));
    if (*command.size_bytes < row.size_bytes && !command.shrink_ok)
      return Error(Code::refused, who +
                                      " would lose the data after its new end; confirm with --yes, "
                                      "or with shrinkOk in the API");
    if (*command.size_bytes < row.size_bytes) {
      SP_CHECK(check_not_moving(draft, who, row.id));
      SP_CHECK(check_not_in_cut(draft, who, row.id));
      SP_CHECK(begin_trim(draft, who, row.id));
    } else if (*command.size_bytes > row.size_bytes) {
      SP_CHECK(check_not_trimmed(draft, who, row.id));
      note_growth(draft, row);
    }
    row.size_bytes = *command.size_bytes;
    if (const Move* const move = draft.find<Move>(command.volume);
        move != nullptr && move->phase != MovePhase::switched)
      draft.edit<Volume>(move->copy).size_bytes = *command.size_bytes;
  }
  if (command.limits) row.limits = *command.limits;
  if (command.temporary && !is_snapshot(draft.map(), row.id)) row.temporary = *command.temporary;
  SP_CHECK(check_tags(command.tags));
  SP_CHECK(check_tags_of_locked(draft.map(), row.id, command.tags));
  for (const auto& [key, value] : command.tags) {
    if (value.empty())
      row.tags.erase(key);
    else
      row.tags[key] = value;
  }
  return {};
}

Status apply_one(Draft& draft, const EndTemporaryLimits& command) {
  const Volume* const row = draft.find<Volume>(command.volume);
  if (row != nullptr && row->temporary.until_ms == command.until_ms)
    draft.edit<Volume>(command.volume).temporary = {};
  return {};
}

Status apply_one(Draft& draft, const LimitVolumes& command) {
  const Template* const found = draft.find<Template>(command.template_name);
  if (found == nullptr) return no_template(command.template_name);
  const Limits limits = found->limits;
  std::vector<VolumeId> volumes;
  const bool has_classes = draft.map().cluster.feature_level >= level_of_fine_limits;
  for (const auto& [id, row] : draft.map().volumes) {
    const Template* const own_class = has_classes ? class_of(draft.map(), row.tags) : nullptr;
    const std::string& source = own_class != nullptr ? own_class->name : row.template_name;
    const bool one_of_them = source == command.template_name && row.limits != limits &&
                             !is_in_trash(draft.map(), id) && row.transit == 0;
    if (one_of_them && !is_snapshot(draft.map(), id) && move_that_needs(draft.map(), id) == nullptr)
      volumes.push_back(id);
  }
  for (const VolumeId id : volumes) draft.edit<Volume>(id).limits = limits;
  return {};
}

Status check_deletable(Draft& draft, VolumeId volume) {
  const Volume* const known = draft.find<Volume>(volume);
  if (known == nullptr) return no_volume(draft, volume);
  const std::string who = volume_text(draft, *known);
  SP_CHECK(check_not_locked(draft.map(), volume));
  SP_CHECK(check_not_in_transit(draft, volume));
  SP_CHECK(check_not_in_cut(draft, who, volume));
  SP_CHECK(check_not_moving(draft, who, volume));
  return check_detached(draft, who, volume);
}

namespace {

void leave_id_to_snapshots(Draft& draft, VolumeId volume) {
  const Map& map = draft.map();
  const Volume* const row = draft.find<Volume>(volume);
  if (row == nullptr || row->moves == 0 || map.cluster.feature_level < level_of_taken_of) return;
  const Lineage* const own = draft.find<Lineage>(volume);
  if (own != nullptr && own->frozen && own->source != volume) return;  // it was never a volume
  const GlobalId born = born_of(map, volume);
  std::vector<VolumeId> snapshots;
  for (const auto& [id, lineage] : map.lineages)
    if (lineage.frozen && lineage.source == volume && id != volume) snapshots.push_back(id);
  for (const VolumeId id : snapshots) {
    Lineage& lineage = draft.edit<Lineage>(id);
    lineage.source_born_in = born.cluster;
    lineage.source_born_as = born.serial;
  }
}

}  // namespace

void drop_volume_rows(Draft& draft, VolumeId volume) {
  leave_id_to_snapshots(draft, volume);
  drop_export(draft, volume);
  draft.erase<Volume>(volume);
  draft.erase<Replica>(volume);
  draft.erase<Trim>(volume);
  draft.erase<Trashed>(volume);
  let_go_of_layer(draft, volume);
}

Status apply_one(Draft& draft, const DeleteVolume& command) {
  SP_CHECK(check_deletable(draft, command.volume));
  drop_volume_rows(draft, command.volume);
  return {};
}

}  // namespace sp::state

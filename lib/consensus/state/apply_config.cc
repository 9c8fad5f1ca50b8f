// Placement groups and templates.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/copy_count.h"
#include "cluster/map/first_sets.h"
#include "cluster/map/group_placement.h"
#include "cluster/map/rooms.h"
#include "cluster/map/set_rules.h"
#include "cluster/map/settings_bucket.h"
#include "cluster/map/snapshot_tags.h"
#include "cluster/map/split_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/place.h"
#include "consensus/state/tenants.h"
#include "consensus/state/trash.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {
namespace {

using namespace sp::map;

Error no_group(const std::string& name) {
  return {Code::not_found, "placement group '" + name + "' does not exist"};
}

void rename_group(Draft& draft, const std::string& from, const std::string& to) {
  PlacementGroup row = *draft.find<PlacementGroup>(from);
  row.name = to;
  draft.erase<PlacementGroup>(from);
  draft.edit<PlacementGroup>(to) = std::move(row);
  std::vector<std::string> users;
  for (const auto& [name, user] : draft.map().templates)
    if (placement_groups_of(user).contains(from)) users.push_back(name);
  for (const std::string& name : users) {
    Template& user = draft.edit<Template>(name);
    for (std::string* field : {&user.place_all, &user.place_tail, &user.place_head})
      if (*field == from) *field = to;
  }
}

uint32_t chosen_set_count(const Draft& draft, const Template& row) {
  std::set<DiskId> disks;
  for (const std::string& name : placement_groups_of(row)) {
    const auto& members = draft.find<PlacementGroup>(name)->disks;
    disks.insert(members.begin(), members.end());
  }
  return first_set_count_for(disks.size(), row.copies, draft.map().cluster.feature_level);
}

Status check_template(const Draft& draft, const PutTemplate& command) {
  const Template& row = command.row;
  const std::string who = "template '" + row.name + "'";
  SP_CHECK(check_name("template", row.name, NameStyle::plain));
  if (row.copies == 0 || row.copies > limits::copies_in_rooms)
    return Error(Code::invalid, who + ": copies must be 1 to 3, or 4 in two rooms");
  if (spans_rooms(row.copies) && draft.map().cluster.feature_level < level_of_rooms)
    return Error(Code::invalid, who + ": 4 copies need feature level " +
                                    std::to_string(level_of_rooms) +
                                    "; upgrade all nodes, then run 'sp-node raise-level'");
  if (row.min_copies == 0 || row.min_copies > row.copies)
    return Error(Code::invalid, who + ": the least number of copies must be 1 to copies");
  if (is_getting_copies(row) &&
      (row.min_copies_next < row.min_copies || row.min_copies_next > row.copies))
    return Error(Code::invalid, who + ": the next least number of copies is out of range");
  if (row.place_all.empty())
    return Error(Code::invalid, who + ": name the placement group of its copies (placeAll)");
  for (const std::string& name : placement_groups_of(row)) {
    const PlacementGroup* group = draft.find<PlacementGroup>(name);
    if (group == nullptr) return no_group(name);
    const auto has_room = [&draft](DiskId id) { return draft.find<Disk>(id)->capacity_bytes > 0; };
    if (std::none_of(group->disks.begin(), group->disks.end(), has_room))
      return Error(Code::refused,
                   who + ": placement group '" + name + "' has no disks; add some first");
  }
  if (row.size_bytes != 0) SP_CHECK(check_size(who, row.size_bytes));
  const uint32_t count = command.set_count;
  if (count > limits::sets_per_group_max || (count & (count - 1)) != 0)
    return Error(Code::invalid,
                 who + ": the number of disk sets must be a power of two, at most 32768");
  return {};
}

// Only for a new placement: the other settings of a template can change while a room is gone.
Status check_rooms(const Draft& draft, const Template& row) {
  const std::string why = spans_rooms(row.copies) ? why_not_in_rooms(draft.map(), row) : "";
  return why.empty() ? Status() : Error(Code::refused, "template '" + row.name + "': " + why);
}

// The copies of a room have nowhere else to go.
Status check_rooms_left(const Draft& draft, const PlacementGroup& after,
                        const std::vector<DiskId>& removed, const std::string& user) {
  const std::vector<DiskId> left(after.disks.begin(), after.disks.end());
  for (const DiskId disk : removed) {
    const std::string room(room_of_disk(draft.map(), disk));
    if (room.empty() || !draft.map().disk_serves(disk) ||
        copies_in(draft.map(), room, left) >= copies_per_room)
      continue;
    return Error(Code::refused, "placement group '" + after.name +
                                    "' would have fewer than two disks in room " + room +
                                    ", but template '" + user +
                                    "' keeps two copies there; add others first");
  }
  return {};
}

Status create_template(Draft& draft, const PutTemplate& command) {
  if (draft.find<Template>(command.row.name) != nullptr)
    return Error(Code::exists, "template '" + command.row.name +
                                   "' exists already; update it, or choose another name");
  if (draft.map().cluster.feature_level >= level_of_splits)
    SP_CHECK(check_first_placement(draft.map(), command.row));
  SP_CHECK(check_rooms(draft, command.row));
  const GroupId last = draft.map().cluster.group_last;
  if (last >= limits::allocation_groups_max - 1)
    return Error(Code::no_space,
                 "too many templates have been made: allocation groups are used up");
  const GroupId id = draft.edit_cluster().group_last = static_cast<GroupId>(last + 1);
  Template& row = draft.edit<Template>(command.row.name);
  row = command.row;
  row.group = id;
  AllocationGroup& group = draft.edit<AllocationGroup>(id);
  group.id = id;
  group.template_name = row.name;
  group.set_count = command.set_count != 0 ? command.set_count : chosen_set_count(draft, row);
  if (draft.map().cluster.feature_level >= level_of_splits) group.sets_wanted = command.set_count;
  group.copies = row.copies;
  group.min_copies = row.min_copies;
  place_group(draft, id);
  return {};
}

void rename_template_in_tags(Draft& draft, const std::string& from, const std::string& to) {
  for (const std::string key : tags_with_template) {
    std::vector<VolumeId> users;
    for (const auto& [id, volume] : draft.map().volumes)
      if (const auto tag = volume.tags.find(key); tag != volume.tags.end() && tag->second == from)
        users.push_back(id);
    for (const VolumeId id : users) draft.edit<Volume>(id).tags[key] = to;
  }
}

void rename_default_template(Draft& draft, const std::string& from, const std::string& to) {
  const KeyValueBucket* const known = draft.find<KeyValueBucket>(settings_bucket);
  if (known == nullptr) return;
  const auto pair = known->pairs.find(default_template_key);
  if (pair == known->pairs.end() || pair->second != from) return;
  KeyValueBucket& settings = draft.edit<KeyValueBucket>(settings_bucket);
  settings.pairs[default_template_key] = to;
  ++settings.version;
}

void rename_template(Draft& draft, const std::string& from, const std::string& to) {
  Template row = *draft.find<Template>(from);
  row.name = to;
  draft.erase<Template>(from);
  rename_template_of_tenants(draft, from, to);
  constexpr uint32_t level_of_renamed_tags = 12;
  if (draft.map().cluster.feature_level >= level_of_renamed_tags) {
    rename_template_in_tags(draft, from, to);
    rename_default_template(draft, from, to);
  }
  draft.edit<AllocationGroup>(row.group).template_name = to;
  draft.edit<Template>(to) = std::move(row);
  std::vector<VolumeId> users;
  for (const auto& [id, volume] : draft.map().volumes)
    if (volume.template_name == from) users.push_back(id);
  for (const VolumeId id : users) draft.edit<Volume>(id).template_name = to;
}

// A placement would spread them by the size of the disks again.
bool may_have_balanced_columns(const Draft& draft, GroupId group) {
  return draft.map().cluster.feature_level >= level_of_balanced_columns &&
         draft.find<Coding>(group) != nullptr;
}

Status update_template(Draft& draft, const PutTemplate& command) {
  const std::string& before = command.name_before.empty() ? command.row.name : command.name_before;
  const Template* known = draft.find<Template>(before);
  if (known == nullptr) return no_template(before);
  if (before != command.row.name && draft.find<Template>(command.row.name) != nullptr)
    return Error(Code::exists,
                 "template '" + command.row.name + "' exists already; choose another name");
  const GroupId id = known->group;
  const AllocationGroup old_group = *draft.find<AllocationGroup>(id);
  if (command.set_count != 0 && command.set_count != old_group.set_count)
    return Error(Code::refused, "template '" + before + "' has " +
                                    std::to_string(old_group.set_count) +
                                    " disk sets; 'sp-template split' changes that number");
  if (known->copies != command.row.copies &&
      draft.map().cluster.feature_level >= level_of_copy_changes) {
    if (const std::string why = why_not_copies(draft.map(), *known, command.row.copies);
        !why.empty())
      return Error(Code::refused, "the copies of template '" + before + "' cannot change: " + why);
  }
  const bool moves = known->copies != command.row.copies ||
                     placement_groups_of(*known) != placement_groups_of(command.row);
  const bool places = moves || known->place_all != command.row.place_all ||
                      known->place_head != command.row.place_head ||
                      known->place_tail != command.row.place_tail;
  if (places) SP_CHECK(check_rooms(draft, command.row));
  if (before != command.row.name) rename_template(draft, before, command.row.name);
  Template& row = draft.edit<Template>(command.row.name);
  row = command.row;
  row.group = id;
  AllocationGroup& group = draft.edit<AllocationGroup>(id);
  group.copies = row.copies;
  group.min_copies = row.min_copies;
  if (const Coding* const coding = draft.find<Coding>(id); coding != nullptr && moves)
    if (const std::string why = why_not_scheme(draft.map(), id, coding->data); !why.empty())
      return Error(Code::refused, "template '" + row.name + "' is coded as " +
                                      scheme_text(coding->data) + ": " + why +
                                      ", or bring it back to copies first ('--erasure none')");
  if (places || !may_have_balanced_columns(draft, id)) place_group(draft, id);
  end_adding_copies(draft, {id, 0});
  if (group.min_copies == old_group.min_copies) return {};
  for (uint32_t index = 0; index < group.set_count; ++index) {
    const SetId set_id{id, static_cast<uint16_t>(index)};
    const DiskSet* const set = draft.find<DiskSet>(set_id);
    if (set == nullptr) continue;  // the template was created on drained disks
    const SetEvent event = min_copies_changed(*set, row.min_copies);
    if (event.changed) draft.edit<DiskSet>(set_id) = event.set;
  }
  return {};
}

}  // namespace

void end_adding_copies(Draft& draft, SetId changed) {
  const std::string name = draft.find<AllocationGroup>(changed.group)->template_name;
  const Template* const known = draft.find<Template>(name);
  if (known == nullptr || !is_getting_copies(*known)) return;
  if (!has_added_copies(draft.map(), *known, changed.index) &&
      !SP_PLANTED_BUG(state_raises_min_copies_early))
    return;
  SP_PROBE(state_added_copies_complete);
  Template& row = draft.edit<Template>(name);
  row.min_copies = std::exchange(row.min_copies_next, uint8_t{0});
  draft.edit<AllocationGroup>(changed.group).min_copies = row.min_copies;
}

Status apply_one(Draft& draft, const UpdatePlacementGroup& command) {
  const std::string who = "placement group '" + command.name + "'";
  SP_CHECK(check_name("placement group", command.name, NameStyle::plain));
  PlacementGroup row;
  if (const PlacementGroup* known = draft.find<PlacementGroup>(command.name)) row = *known;
  row.name = command.name;
  const bool had_disks = !row.disks.empty();
  for (const DiskId id : command.remove)
    if (row.disks.erase(id) == 0)
      return Error(Code::not_found, who + " does not have disk " + std::to_string(id));
  for (const DiskId id : command.add) {
    if (draft.find<Disk>(id) == nullptr)
      return Error(Code::not_found, who + ": disk " + std::to_string(id) +
                                        " is not known; a server has to open it first");
    row.disks.insert(id);
  }
  const auto serves = [&](DiskId id) { return draft.map().disk_serves(id); };
  for (const auto& [name, user] : draft.map().templates) {
    if (!placement_groups_of(user).contains(command.name) || !had_disks || command.remove.empty())
      continue;
    const size_t least = user.place_all == command.name ? user.min_copies : 1;
    const bool drops_copies = is_careful(draft) && user.place_all == command.name &&
                              row.disks.size() < user.copies &&
                              std::any_of(command.remove.begin(), command.remove.end(), serves);
    if (drops_copies)
      return Error(Code::refused, who + " would have " + std::to_string(row.disks.size()) +
                                      " disks, but template '" + name + "' keeps " +
                                      std::to_string(user.copies) +
                                      " copies, and one would be dropped; add others first");
    if (spans_rooms(user.copies)) SP_CHECK(check_rooms_left(draft, row, command.remove, name));
    if (row.disks.size() < least)
      return Error(Code::refused, who + " would have " + std::to_string(row.disks.size()) +
                                      " disks, but template '" + name + "' needs at least " +
                                      std::to_string(least) + "; add others first");
  }
  const auto room = room_for_columns(draft);
  draft.edit<PlacementGroup>(command.name) = std::move(row);
  if (std::any_of(command.remove.begin(), command.remove.end(), serves))
    SP_CHECK(check_room_for_columns(draft, who + " cannot do without these disks", room));
  std::string name = command.name;
  if (command.rename && *command.rename != command.name) {
    SP_CHECK(check_name("placement group", *command.rename, NameStyle::plain));
    if (draft.find<PlacementGroup>(*command.rename) != nullptr)
      return Error(Code::exists,
                   "placement group '" + *command.rename + "' exists already; choose another name");
    rename_group(draft, command.name, *command.rename);
    name = *command.rename;
  }
  const bool keeps_disks = command.add.empty() && command.remove.empty();
  for (const GroupId id : groups_placed_in(draft, {name}))
    if (!keeps_disks || !may_have_balanced_columns(draft, id)) place_group(draft, id);
  return {};
}

Status apply_one(Draft& draft, const DeletePlacementGroup& command) {
  if (draft.find<PlacementGroup>(command.name) == nullptr) return no_group(command.name);
  for (const auto& [name, user] : draft.map().templates)
    if (placement_groups_of(user).contains(command.name))
      return Error(Code::refused, "placement group '" + command.name + "' is used by template '" +
                                      name + "'; change or delete that first");
  draft.erase<PlacementGroup>(command.name);
  return {};
}

Status apply_one(Draft& draft, const PutTemplate& command) {
  SP_CHECK(check_template(draft, command));
  return command.create ? create_template(draft, command) : update_template(draft, command);
}

Status apply_one(Draft& draft, const ChangeTemplate& command) {
  const std::string& before = command.read.name;
  const Template* known = draft.find<Template>(before);
  if (known == nullptr) return no_template(before);
  if (*known != command.read)
    return Error(Code::stale, "template '" + before + "' was changed meanwhile; read it again");
  return apply_one(draft, PutTemplate{command.row, 0, false, before});
}

Status apply_one(Draft& draft, const DeleteTemplate& command) {
  const Template* known = draft.find<Template>(command.name);
  if (known == nullptr) return no_template(command.name);
  for (const auto& [id, volume] : draft.map().volumes)
    if (volume.group == known->group && !is_in_trash(draft.map(), id))
      return Error(Code::refused, "template '" + command.name + "' is used by " +
                                      volume_text(draft, volume) + "; delete its volumes first");
  const GroupId id = known->group;
  drop_trash_of(draft, id);
  const uint32_t set_count = draft.find<AllocationGroup>(id)->set_count;
  for (uint32_t index = 0; index < set_count; ++index) {
    const SetId set{id, static_cast<uint16_t>(index)};
    draft.erase<DiskSet>(set);
    if (draft.find<Loss>(set) != nullptr) draft.erase<Loss>(set);
  }
  erase_coding(draft, id);
  draft.erase<AllocationGroup>(id);
  draft.erase<Template>(command.name);
  return {};
}

}  // namespace sp::state

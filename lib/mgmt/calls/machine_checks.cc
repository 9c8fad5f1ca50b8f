#include "mgmt/calls/machine_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/machines.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

namespace {

bool can_choose_tags(const map::Map& map, const std::string& tenant) {
  return std::ranges::any_of(map.tokens, [&](const auto& token) {
    return token.second.tenant == tenant && token.second.role != "viewer";
  });
}

care::Identity identity_by_tags(const care::Config& config, const Schema::Tags& tags) {
  care::Row row{.tags = {tags.begin(), tags.end()}};
  row.tags.erase(map::owner_tag);
  return care::identity_of(care::entity_of(row, config.groups), row);
}

}  // namespace

Status check_joins_no_stranger(Context& context, VolumeId volume, const std::string& tenant,
                               Safeguards& safeguards) {
  const map::Map& map = context.map();
  const auto config = care_config_of(care_text_of(map));
  if (!config.ok() || map::is_snapshot(map, volume)) return {};
  care::Row row = sites::row_of(map, map.volumes.at(volume));
  if (!map::is_in_trash(map, volume)) row.tags.erase(map::owner_tag);
  row.tenant = map::owner_named(map, tenant);
  const MachineOfVolume machine = machine_of(map, *config, row, &context.index());
  const std::string& label = machine.membership.identity.label;
  if (machine.others.empty() || care::is_unique_label(label)) return {};

  care::VolumeSet others;
  for (const VolumeId id : machine.others)
    others.add(care::mark_of_volume(sites::row_of(map, map.volumes.at(id))));
  std::vector<care::Row> snapshots;
  for (const map::Volume* const snapshot :
       context.index().rows(map, VolumeIndex::key(VolumeIndex::By::label, label_stem(label))))
    if (is_shown(map, snapshot->id) &&
        tag_of(*snapshot, care::tag::entity).starts_with(care::entity_tag(label)))
      snapshots.push_back(sites::row_of(map, *snapshot));
  const care::Points points = care::points_of(std::move(snapshots));
  std::vector<const care::Point*> all;
  for (const auto& [id, series] : points)
    for (const care::Point& point : series) all.push_back(&point);
  const std::vector<care::VolumeGroup> groups = care::groups_by_volumes(all, &others);
  const auto own = std::ranges::find_if(groups, [&](const care::VolumeGroup& group) {
    return group.volumes.has(care::mark_of_volume(row));
  });
  if (own == groups.begin()) return {};
  const std::string other = shown_name(map, map.volumes.at(machine.others[0]));
  if (own != groups.end() && !groups[0].indexes.empty())
    return safeguards.check({fmt::format("it would become one virtual machine {} with '{}', and "
                                         "they have no recovery point in common",
                                         label, other),
                             "change the tags of one", "--merge"});
  context.note(fmt::format("it is now one virtual machine {} with '{}'", label, other));
  return {};
}

std::string owner_by_machine(const Context& context, VolumeId volume, const Schema::Tags& tags) {
  const map::Map& map = context.map();
  if (map.tenants.empty() || tags.empty() || tags.contains(care::tag::id)) return "";
  const auto config = care_config_of(care_text_of(map));
  if (!config.ok()) return "";
  const care::Identity wanted = identity_by_tags(*config, tags);
  if (!care::is_machine(wanted.label) || !care::is_given_once(wanted)) return "";
  const std::string key = wanted.label.substr(0, wanted.label.find('='));
  std::set<map::Owner> owners;
  for (const map::Volume* const row : volumes_tagged(map, &context.index(), key, tags.at(key)))
    if (row->id != volume && !map::is_work_volume(*row) &&
        identity_by_tags(*config, row->tags) == wanted)
      owners.insert(care::owner_of(sites::row_of(map, *row)));
  if (owners.size() != 1 || owners.begin()->is_none()) return "";
  // A restore gives the disk to the tenant, which must not claim the number of a future machine.
  return can_choose_tags(map, owners.begin()->name) ? "" : map::owner_to_tag(*owners.begin());
}

void follow_owner_of_machine(const Context& context, map::UpdateVolume& update) {
  const map::Map& map = context.map();
  const map::Volume& volume = map.volumes.at(update.volume);
  // A restored volume has that tag for its own owner.
  if (update.tags.empty() || !volume.tenant.empty() || volume.tags.contains(care::tag::id)) return;
  Schema::Tags after = update.tags;
  after.insert(volume.tags.begin(), volume.tags.end());
  const std::string_view before = tag_of(volume, map::owner_tag);
  const auto config = care_config_of(care_text_of(map));
  if (after[map::owner_tag] != before || !config.ok() ||
      identity_by_tags(*config, after) == identity_by_tags(*config, volume.tags))
    return;
  if (const std::string owner = owner_by_machine(context, volume.id, after); owner != before)
    update.tags[map::owner_tag] = owner;
}

void note_missing_tenant(Context& context, const map::Volume& volume, VolumeId snapshot) {
  const map::Map& map = context.map();
  if (!context.careful() || !volume.tenant.empty() || map::is_work_volume(volume)) return;
  if (const auto source = map.volumes.find(snapshot); source != map.volumes.end()) {
    if (const map::Owner owner = map::owner_from_tag(tag_of(source->second, map::owner_tag));
        !owner.is_none())
      context.note(fmt::format("it does not get the tenant '{}' of its snapshot", owner.name));
  }
  if (map.tenants.empty() || volume.tags.empty()) return;
  const auto config = care_config_of(care_text_of(map));
  if (!config.ok()) return;
  if (const MachineOfVolume machine =
          machine_of(map, *config, sites::row_of(map, volume), &context.index());
      machine.shares_label && machine.others.empty())
    context.note(fmt::format(
        "it is a new virtual machine {}, because another tenant or cloud has that number",
        machine.membership.entity));
}

}  // namespace sp::mgmt

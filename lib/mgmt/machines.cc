#include "mgmt/machines.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/calls.h"

namespace sp::api {

std::string care_text_of(const map::Map& map) {
  const auto bucket = map.buckets.find(care::config_bucket);
  if (bucket == map.buckets.end()) return "";
  const auto text = bucket->second.pairs.find(care::config_key);
  return text == bucket->second.pairs.end() ? "" : text->second;
}

Result<care::Config> care_config_of(const std::string& text) {
  return text.empty() ? care::Config() : care::parse_config(text, "the settings of VolumeCare");
}

MachineOfVolume machine_of(const map::Map& map, const care::Config& config,
                           const care::Row& volume) {
  std::vector<care::Row> rows{volume};
  if (const std::string label = care::entity_of(volume, config.groups); care::is_machine(label)) {
    const std::string key = label.substr(0, label.find('='));
    for (const auto& [id, row] : map.volumes) {
      if (tag_of(row, key) == volume.tag(key) && id != volume.serial &&
          !map::is_snapshot(map, id) && is_shown(map, id) && !map::is_work_volume(row))
        rows.push_back(sites::row_of(map, row));
    }
  }
  const std::vector<care::Membership> all = care::memberships_of(rows, config.groups);
  MachineOfVolume machine{all[0]};
  machine.shares_label = all[0].entity != care::entity_of(volume, config.groups);
  for (size_t i = 1; i < rows.size(); ++i)
    if (all[i].entity == all[0].entity)
      machine.others.push_back(static_cast<VolumeId>(rows[i].serial));
  return machine;
}

Status check_joins_no_stranger(Context& context, VolumeId volume, const std::string& tenant) {
  const map::Map& map = context.map();
  const auto config = care_config_of(care_text_of(map));
  if (!config.ok() || map::is_snapshot(map, volume)) return {};
  care::Row row = sites::row_of(map, map.volumes.at(volume));
  if (!map::is_in_trash(map, volume)) row.tags.erase(map::owner_tag);
  row.tenant = map::owner_named(map, tenant);
  const MachineOfVolume machine = machine_of(map, *config, row);
  const std::string& label = machine.membership.identity.label;
  if (machine.others.empty() || care::is_unique_label(label)) return {};

  care::VolumeSet others;
  for (const VolumeId id : machine.others)
    others.add(care::mark_of_volume(sites::row_of(map, map.volumes.at(id))));
  const care::Points points =
      sites::points_in(map, [stem = care::entity_tag(label)](const map::Volume& snapshot) {
        return tag_of(snapshot, care::tag::entity).starts_with(stem);
      });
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
    return Error(Code::refused,
                 fmt::format("it would become one virtual machine {} with '{}', and they have no "
                             "recovery point in common; change the tags of one, or give --merge",
                             label, other));
  context.note(fmt::format("it is now one virtual machine {} with '{}'", label, other));
  return {};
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
  if (const MachineOfVolume machine = machine_of(map, *config, sites::row_of(map, volume));
      machine.shares_label && machine.others.empty())
    context.note(fmt::format(
        "it is a new virtual machine {}, because another tenant or cloud has that number",
        machine.membership.entity));
}

}  // namespace sp::api

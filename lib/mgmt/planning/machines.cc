#include "mgmt/planning/machines.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/dr_ledger.h"
#include "backup/sites/dr_plan.h"
#include "backup/sites/home.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/volume_index.h"

namespace sp::mgmt {

std::string care_text_of(const map::Map& map) {
  const auto bucket = map.buckets.find(care::config_bucket);
  if (bucket == map.buckets.end()) return "";
  const auto text = bucket->second.pairs.find(care::config_key);
  return text == bucket->second.pairs.end() ? "" : text->second;
}

Result<care::Config> care_config_of(const std::string& text) {
  return text.empty() ? care::Config() : care::parse_config(text, "the settings of VolumeCare");
}

std::vector<const map::Volume*> volumes_tagged(const map::Map& map, const VolumeIndex* index,
                                               const std::string& name, std::string_view value) {
  std::vector<const map::Volume*> rows;
  if (index != nullptr)
    rows = index->rows(map, VolumeIndex::key(VolumeIndex::By::volume_tag, name, value));
  else
    for (const auto& [id, row] : map.volumes) rows.push_back(&row);
  std::erase_if(rows, [&](const map::Volume* row) {
    return tag_of(*row, name) != value || map::is_snapshot(map, row->id) || !is_shown(map, row->id);
  });
  return rows;
}

MachineOfVolume machine_of(const map::Map& map, const care::Config& config, const care::Row& volume,
                           const VolumeIndex* index) {
  std::vector<care::Row> rows{volume};
  if (const std::string label = care::entity_of(volume, config.groups); care::is_machine(label)) {
    const std::string key = label.substr(0, label.find('='));
    for (const map::Volume* const row : volumes_tagged(map, index, key, volume.tag(key)))
      if (row->id != volume.serial && !map::is_work_volume(*row))
        rows.push_back(sites::row_of(map, *row));
  }
  const std::vector<care::Membership> all = care::memberships_of(rows, config.groups);
  MachineOfVolume machine{all[0]};
  machine.shares_label = all[0].entity != care::entity_of(volume, config.groups);
  for (size_t i = 1; i < rows.size(); ++i)
    if (all[i].entity == all[0].entity)
      machine.others.push_back(static_cast<VolumeId>(rows[i].serial));
  return machine;
}

Result<std::string> plan_that_selects(const map::Map& map, const std::string& entity,
                                      std::span<const care::Row> volumes) {
  const auto bucket = map.buckets.find(sites::dr_bucket);
  if (bucket == map.buckets.end()) return std::string();
  constexpr std::string_view prefix = "plan.";
  for (const auto& [key, text] : bucket->second.pairs) {
    if (!key.starts_with(prefix)) continue;
    SP_TRY(const sites::DrPlan plan, sites::parse_plan(key.substr(prefix.size()), text, key));
    if (sites::group_of(plan, entity, volumes)) return plan.name;
  }
  return std::string();
}

}  // namespace sp::mgmt

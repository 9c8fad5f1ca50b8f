#include "mgmt/planning/lock_rules.h"

#include <algorithm>

#include "backup/volumecare/point.h"
#include "cluster/map/lock.h"
#include "mgmt/planning/machines.h"

namespace sp::mgmt {

bool has_locks(const care::Config& config) {
  return std::ranges::any_of(config.policies,
                             [](const auto& policy) { return policy.second.locked_s != 0; });
}

// A fetched point is a copy of one that stays elsewhere.
uint64_t lock_minutes_for(const care::Config& config,
                          const std::map<std::string, std::string>& tags) {
  const auto name = tags.find(care::tag::policy);
  const care::Policy* const policy = name == tags.end() ? nullptr : config.find(name->second);
  if (policy == nullptr || policy->locked_s == 0) return 0;
  const auto slot = tags.find(care::tag::slot);
  if (slot == tags.end() || slot->second.empty() || tags.contains(care::tag::fetched)) return 0;
  return static_cast<uint64_t>(policy->locked_s + 59) / 60;
}

void ask_for_lock(const map::Map& map, std::map<std::string, std::string>& tags) {
  tags.erase(map::lock_tag);
  if (map.cluster.feature_level < map::level_of_locks || !tags.contains(care::tag::slot)) return;
  const auto config = care_config_of(care_text_of(map));
  if (const uint64_t minutes = config.ok() ? lock_minutes_for(*config, tags) : 0)
    tags[map::lock_tag] = map::Lock{0, minutes}.text();
}

}  // namespace sp::mgmt

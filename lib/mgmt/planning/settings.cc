#include "mgmt/planning/settings.h"

#include "api/request.h"

namespace sp::mgmt {

namespace {

constexpr char default_rules_key[] = "default-rules";

bool notes_careful_past(const map::Map& map) {
  const Pairs& pairs = pairs_of(map, settings_bucket);
  const auto found = pairs.find(default_rules_key);
  return found != pairs.end() && found->second == careful_rules;
}

}  // namespace

const Pairs& pairs_of(const map::Map& map, const std::string& bucket) {
  static const Pairs none;
  const auto found = map.buckets.find(bucket);
  return found == map.buckets.end() ? none : found->second.pairs;
}

bool has_careful_past(const map::Map& map) {
  // Without a map nothing is done by either rules.
  const bool is_old = map.index != 0 && map.cluster.feature_level < map::level_of_clouds;
  return is_old || notes_careful_past(map);
}

Pairs careful_past_to_keep(const map::Map& map, uint32_t level) {
  const bool crosses =
      map.cluster.feature_level < map::level_of_clouds && level >= map::level_of_clouds;
  if (!crosses || notes_careful_past(map)) return {};
  return {{default_rules_key, careful_rules}};
}

}  // namespace sp::mgmt

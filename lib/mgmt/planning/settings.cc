#include "mgmt/planning/settings.h"

#include "api/request.h"

namespace sp::mgmt {

const Pairs& pairs_of(const map::Map& map, const std::string& bucket) {
  static const Pairs none;
  const auto found = map.buckets.find(bucket);
  return found == map.buckets.end() ? none : found->second.pairs;
}

bool has_careful_past(const map::Map& map) {
  const Pairs& pairs = pairs_of(map, settings_bucket);
  const auto found = pairs.find("default-rules");
  return found != pairs.end() && found->second == careful_rules;
}

}  // namespace sp::mgmt

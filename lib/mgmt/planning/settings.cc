#include "mgmt/planning/settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/workers.h"
#include "api/request.h"
#include "platform/base/text.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

struct ClusterSetting {
  std::string_view key, values;  // with blanks between; none: the name of a template
};
constexpr ClusterSetting cluster_settings[] = {{"default-rules", "careful driver"},
                                               {map::default_template_key, ""},
                                               {"safeguards", "refuse warn"},
                                               {"spread-exports", "on off"}};

}  // namespace

Status check_setting(const map::Map& map, const std::string& key, const std::string& value) {
  if (value.empty()) return {};
  if (const std::string prefix = api::workers_key(""); key.starts_with(prefix)) {
    if (!parse_number(value, INT64_MAX).ok())
      return Error(Code::invalid, fmt::format("the setting {} is a number, not '{}'",
                                              key.substr(0, 64), value.substr(0, 64)));
    if (map.tenants.contains(key.substr(prefix.size()))) return {};
    return Error(Code::invalid, fmt::format("tenant '{}' does not exist; see 'sp-tenant list'",
                                            key.substr(prefix.size(), 64)));
  }
  if (key == map::default_template_key && !map.templates.contains(value))
    return Error(Code::invalid, fmt::format("template '{}' does not exist; see 'sp-template list'",
                                            value.substr(0, 64)));
  std::vector<std::string_view> keys;
  for (const ClusterSetting& setting : cluster_settings) {
    keys.push_back(setting.key);
    if (setting.key != key) continue;
    const std::vector<std::string> values = split_text(setting.values, " ");
    if (values.empty() || std::ranges::count(values, value) != 0) return {};
    return Error(Code::invalid, fmt::format("the setting {} is {}, not '{}'", key,
                                            fmt::join(values, " or "), value.substr(0, 64)));
  }
  return Error(Code::invalid,
               fmt::format("'{}' is not a setting of {} (there are: {}, {})", key.substr(0, 64),
                           settings_bucket, fmt::join(keys, ", "), api::workers_key("TENANT")));
}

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

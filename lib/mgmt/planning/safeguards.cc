#include "mgmt/planning/safeguards.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/owner.h"
#include "mgmt/planning/settings.h"

namespace sp::mgmt {

Leniency leniency_of(const map::Map& map) {
  const Pairs& settings = pairs_of(map, settings_bucket);
  if (const auto found = settings.find("safeguards"); found != settings.end()) {
    if (found->second == "warn") return Leniency::by_setting;
    if (found->second == "refuse") return Leniency::none;
  }
  return map.cluster.feature_level < map::level_of_owners ? Leniency::by_level : Leniency::none;
}

Status Safeguards::check(const Risk& risk) {
  if (leniency < risk.warns_from)
    return Error(risk.code,
                 fmt::format("{}; {}, or give {}; 'sp-kv set {} safeguards warn{}' turns such "
                             "refusals into warnings",
                             risk.what, risk.remedy, risk.option, settings_bucket,
                             deciding_member.empty() ? "" : " --in " + deciding_member));
  if (std::ranges::count(warnings, risk.what) == 0) warnings.push_back(risk.what);
  return {};
}

}  // namespace sp::mgmt

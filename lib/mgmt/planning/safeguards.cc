#include "mgmt/planning/safeguards.h"

#include <fmt/format.h>

#include <algorithm>

#include "mgmt/planning/settings.h"

namespace sp::mgmt {

Leniency leniency_of(const map::Map& map) {
  const Pairs& settings = pairs_of(map, settings_bucket);
  const auto found = settings.find("safeguards");
  return found != settings.end() && found->second == "warn" ? Leniency::by_setting : Leniency::none;
}

Status Safeguards::check(const Risk& risk) {
  if (leniency != Leniency::by_setting)
    return Error(risk.code,
                 fmt::format("{}; {}, or give {}; 'sp-kv set {} safeguards warn{}' turns such "
                             "refusals into warnings",
                             risk.what, risk.remedy, risk.option, settings_bucket,
                             deciding_member.empty() ? "" : " --in " + deciding_member));
  if (std::ranges::count(warnings, risk.what) == 0) warnings.push_back(risk.what);
  return {};
}

}  // namespace sp::mgmt

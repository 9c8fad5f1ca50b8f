// Small settings of the whole cluster that the API keeps in the key-value store. They need no
// feature level, and older versions leave them alone.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "cluster/map/map.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

inline constexpr char settings_bucket[] = "sp-settings";

using Pairs = std::map<std::string, std::string>;

const Pairs& pairs_of(const map::Map& map, const std::string& bucket);  // empty without the bucket

// The rules of a request that names none, where sp.toml does not say it. The drivers' rules came
// with feature level 8. A cluster that is older has scripts that rely on the careful ones.
bool has_careful_past(const map::Map& map);
// What to put into `settings_bucket` before the feature level is raised to `level`, so that this
// past is not lost. Usually empty.
Pairs careful_past_to_keep(const map::Map& map, uint32_t level);

}  // namespace sp::mgmt

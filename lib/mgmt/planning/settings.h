// Small settings of the whole cluster that the API keeps in the key-value store.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "cluster/map/map.h"
#include "cluster/map/settings_bucket.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/result.h"

namespace sp::mgmt {

using map::settings_bucket;

using Pairs = std::map<std::string, std::string>;

const Pairs& pairs_of(const map::Map& map, const std::string& bucket);  // empty without the bucket

// Code::invalid for a key that is no setting, or a value that this setting does not take. The empty
// value removes a key, and is always accepted.
Status check_setting(const map::Map& map, const std::string& key, const std::string& value);

// The rules of a request that names none, where sp.toml does not say it. A cluster that
// began before the drivers' rules has scripts that rely on the careful ones. The bucket says so.
bool has_careful_past(const map::Map& map);

}  // namespace sp::mgmt

// Small settings of the whole cluster that the API keeps in the key-value store. They need no
// feature level, and older versions leave them alone.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "mgmt/calls.h"

namespace sp::api {

using Pairs = std::map<std::string, std::string>;

const Pairs& pairs_of(const map::Map& map, const std::string& bucket);  // empty without the bucket
// Makes the bucket where there is none; an empty value deletes. Else the request has failed.
void put_pairs(const ContextPtr& context, const std::string& bucket, const Pairs& pairs,
               const std::function<void()>& then);

// The rules of a request that names none, where sp.toml does not say it. The drivers' rules came
// with feature level 8. A cluster that is older has scripts that rely on the careful ones.
bool has_careful_past(const map::Map& map);
// Before the feature level is raised to `level`: notes that past, where it would be lost.
void keep_careful_past(const ContextPtr& context, uint32_t level,
                       const std::function<void()>& then);

}  // namespace sp::api

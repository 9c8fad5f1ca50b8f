// A move to another member keeps the machine, the owner and the protection of its volumes. The
// source describes them in the step "check", and the destination compares. Pure.
#pragma once
#include "api/value.h"
#include "cluster/map/manifest.h"
#include "cluster/map/map.h"

namespace sp::api {

// Into the open object of the step. `counts_acting`: copies that are out of sync count as missing.
void put_guards(Json& json, const map::Map& map, const map::Departure& departure,
                const map::Manifest& manifest, bool counts_acting);
// The templates of the manifest exist. Code::refused names the option that accepts the change.
Status check_guards(const map::Map& map, const map::Manifest& manifest, const Value& step);

}  // namespace sp::api

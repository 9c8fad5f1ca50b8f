// The text of an sp.toml that is lost, from what the cluster had agreed on. Pure.
#pragma once
#include <map>
#include <string>

#include "platform/base/ids.h"

namespace sp::map {
struct Map;
}

namespace sp::cli {

// `found`: where disks are on this host now; others stand where the state has them. Comments say
// what no state knows: secrets, and paths other than the usual ones.
std::string lost_config(const map::Map& map, const std::map<DiskId, std::string>& found);

}  // namespace sp::cli

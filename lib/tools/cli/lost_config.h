// The text of an sp.toml that is lost, from what the cluster had agreed on. Pure.
#pragma once
#include <map>
#include <string>

#include "platform/base/ids.h"

namespace sp::map {
struct Map;
}

namespace sp::cli {

struct FoundDisk {
  std::string path;
  std::string journal;  // as its superblock names it; empty: it has none
};

// `found`: where disks are on this host now; others stand where the state has them. Comments say
// what no state knows: secrets, the journals of other disks, and paths other than the usual ones.
std::string lost_config(const map::Map& map, const std::map<DiskId, FoundDisk>& found);

}  // namespace sp::cli

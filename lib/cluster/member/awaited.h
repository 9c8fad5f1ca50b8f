// Whether others wait for a server's report about some changes of the map. If so, the server
// reports at once. If not, it reports with its next request for a lease. So a wrong answer costs
// time, and never safety. Pure.
#pragma once
#include <vector>

#include "cluster/map/map.h"

namespace sp::member {

struct Awaited {
  bool fenced = false;   // Report::fenced_index
  bool settled = false;  // Report::settled_index, while a cut is open
};

// `before`: the map without the changes.
Awaited awaited_of(const map::Map& before, const std::vector<map::Change>& changes,
                   ServiceId server);

// Whether the changes may concern the addresses of nodes, or which networks are used.
bool may_change_addresses(const map::Map& before, const std::vector<map::Change>& changes);

}  // namespace sp::member

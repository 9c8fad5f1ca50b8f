// Planned work on a node: for a stated time nobody is surprised that it is down. A row type like
// those in map/map.h, from feature level 8 on.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

struct Maintenance {
  NodeId node = 0;
  std::string description;
  int64_t begun_ms = 0;
  int64_t until_ms = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Maintenance>
void fields(V& v, R& row) {
  v("node", row.node);
  v("description", row.description);
  v("begun_ms", row.begun_ms);
  v("until_ms", row.until_ms);
}

// Commands

// Refused, with the reason, when more nodes are in maintenance than `nodes_max` with it (0: any
// number). Whether volumes or the quorum would be at risk is judged before (map/stop_check.h).
struct BeginMaintenance {
  Maintenance row;
  uint32_t nodes_max = 1;
};
struct EndMaintenance {
  NodeId node = 0;
};

}  // namespace sp::map

// The decisions of a rolling restart: which computer comes next, and when it is back. Pure.
#pragma once
#include "tools/setup/cluster_view.h"

namespace sp::setup {

struct Turn {
  NodeId id = 0;
  std::string name, address;
  bool is_host = false;
};

// A node whose maintenance has the description `own_maintenance` comes first, because an earlier
// run stopped there. The active management node is the last node. Hosts that have ever run follow.
// Code::transient while a node is in another maintenance, unless `own_maintenance` is empty.
Result<std::vector<Turn>> restart_order(const ClusterView& view,
                                        const std::string& own_maintenance);

// Code::transient says what is missing. The health cannot tell, since it is ok during a
// maintenance. The node's servers must have started at `since_s` or later, or the cluster may not
// have noticed their restart.
Status check_is_back(const ClusterView& view, NodeId computer, int64_t since_s);

}  // namespace sp::setup

// The shape of a cluster: one server, two with a witness, three or more, or two rooms. It decides
// the copies and the votes. Pure. A *server* here is a node with disks. A *witness* only votes.
#pragma once
#include <set>

#include "tools/setup/layout.h"

namespace sp::setup {

constexpr size_t duties_per_room = 2;  // votes, and management services

struct Site {  // of a disk
  NodeId node = 0;
  std::string drive;  // equal for the disks of one drive
  std::vector<std::string> groups;
};

// The disks of the cluster, and those of the plan.
std::vector<Site> sites_of(const Layout& layout, const ClusterView& view = {});
std::set<NodeId> nodes_of(const std::vector<Site>& sites);
std::set<std::string> rooms_in(const cli::Config& config);

// How many copies of its shape the disks of this group can keep apart.
size_t copies_apart(const cli::Config& config, const std::vector<Site>& sites,
                    const std::string& group);

// The servers that vote beside a witness: two of each room, in different fault sets if possible.
// Without rooms, all count as one room. The first in the list are preferred.
std::set<NodeId> two_of_each_room(const std::vector<cli::NodeConfig>& servers);

// Of a cluster that gets its rooms or its witness now. Code::invalid says what the shape lacks.
Status check_rooms(const Layout& layout);
Status check_witness(const Layout& layout);

// Warns of what a single fault would do to a small cluster. `voters`: those in the end.
void warn_of_shape(Layout& layout, const std::vector<Site>& sites, const std::set<NodeId>& voters);

}  // namespace sp::setup

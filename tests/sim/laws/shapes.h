// The table of shapes: clusters, each with the node that the troubles hit.
#pragma once
#include <vector>

#include "sim/laws/law.h"

namespace sp::sim::laws {

struct Shape {
  std::string name;
  NodeId sick = 3;
  NodeId leader = 2;
  std::function<void(ClusterSetup&)> change{};  // of plain_setup()
  std::function<Status(Case&)> prepare{};
  NodeId down = 0;  // its server is down from the start

  ClusterSetup setup() const;
  // Brings a started case into this shape, and returns its health.
  Result<Health> form(Case& one) const;
  bool has_client_on_sick_node() const { return sick == 1 && setup().clients_on_storage; }
  // Its fault sets are its drives. So it is these that it can lose, and that the troubles hit.
  bool is_one_server() const { return setup().storage_nodes == 1; }
};

const std::vector<Shape>& shapes();
// Leaves only the witness with the newest entry, and ends the beacon of node 1, which has to lead.
Status leave_newest_entry_to_witness(Case& one);

// What `now` warns of, and `before` did not; empty if there is nothing.
std::string new_warnings(const Health& before, const Health& now);

}  // namespace sp::sim::laws

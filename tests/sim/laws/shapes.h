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
};

const std::vector<Shape>& shapes();

// What `now` warns of, and `before` did not; empty if there is nothing.
std::string new_warnings(const Health& before, const Health& now);

}  // namespace sp::sim::laws

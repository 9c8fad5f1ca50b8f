// The table of troubles: each fault of one part of one node.
#pragma once
#include <vector>

#include "sim/laws/shapes.h"

namespace sp::sim::laws {

struct Trouble {
  enum class Part : uint8_t { server, beacon, management, link, network, drive, journal, system };
  enum class Kind : uint8_t {
    broken,
    slow,     // the part still works, so it must stay in use while it is needed
    moment,   // it ends after four seconds
    for_good  // a command may be needed afterwards
  };
  // Makes the trouble, which ends by itself after this time.
  using Begin = std::function<void(Cluster& cluster, const Shape& shape, io::Duration time)>;
  using FarEnd = NodeId (*)(const Shape& shape);

  std::string name;
  Part part;
  Kind kind;
  Begin begin;
  FarEnd far_end = nullptr;  // of a cut link; either end may be set apart

  bool fits(const Shape& shape) const;
};

const std::vector<Trouble>& troubles();

}  // namespace sp::sim::laws

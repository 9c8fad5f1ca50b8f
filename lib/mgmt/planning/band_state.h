// How the bands (map/coding.h) are, as the map tells it. Pure; plain values.
#pragma once
#include <cstdint>
#include <set>

#include "cluster/map/map.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

struct BandState {
  uint32_t lacks = 0;     // columns that cannot be read: lost, or on a disk that does not serve
  bool down = false;      // more of them than can be computed
  uint32_t stands = 0;    // further fault sets that may fail, whichever they are
  bool crowded = false;   // two columns are in one fault set
  uint32_t lost = 0;      // of those that it lacks: no disk that may return has them
  uint32_t homeless = 0;  // of the lost: no disk is to have them
  std::set<DiskId> away;  // that hold columns, and do not serve
  std::set<DiskId> filling;
};
BandState state_of(const map::Map& map, const map::Band& band);

struct BandCounts {
  uint64_t all = 0, degraded = 0, no_spare = 0, down = 0, crowded = 0, filling = 0;
  uint32_t stands = map::parity_columns;  // the least
  void add(const BandState& state);
};

template <class Function>
void for_each_band(const map::Map& map, GroupId group, Function each) {
  for (auto at = map.bands.lower_bound({group, 0});
       at != map.bands.end() && at->first.group == group; ++at)
    each(at->second);
}

}  // namespace sp::mgmt

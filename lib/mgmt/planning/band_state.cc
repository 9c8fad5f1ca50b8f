#include "mgmt/planning/band_state.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"

namespace sp::mgmt {

BandState state_of(const map::Map& map, const map::Band& band) {
  BandState state;
  std::vector<DiskId> serving;
  for (size_t position = 0; position < band.columns.size(); ++position) {
    const DiskId disk = band.columns[position], wanted = band.wanted[position];
    if (wanted != 0 && wanted != disk) state.filling.insert(wanted);
    if (disk != 0 && map.disk_serves(disk)) {
      serving.push_back(disk);
      continue;
    }
    ++state.lacks;
    if (disk != 0) state.away.insert(disk);
    state.lost += disk == 0;
    state.homeless += disk == 0 && wanted == 0;
  }
  const int left = map::losses_left(map, band);
  state.down = left < 0;
  state.stands = static_cast<uint32_t>(std::max(left, 0));
  state.crowded = map::is_crowded(map, serving);
  return state;
}

void BandCounts::add(const BandState& state) {
  ++all;
  degraded += state.lacks > 0;
  no_spare += !state.down && state.stands == 0;
  down += state.down;
  crowded += state.crowded;
  filling += !state.filling.empty();
  stands = std::min(stands, state.stands);
}

}  // namespace sp::mgmt

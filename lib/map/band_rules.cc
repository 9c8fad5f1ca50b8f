#include "map/band_rules.h"

#include "map/fault_sets.h"

namespace sp::map {

const Coding* coding_of(const Map& map, GroupId group) {
  const auto found = map.codings.find(group);
  return found == map.codings.end() ? nullptr : &found->second;
}

const Band* band_of(const Map& map, SetId band) {
  const auto found = map.bands.find(band);
  return found == map.bands.end() ? nullptr : &found->second;
}

std::string why_not_whole(const Map& map, const Band& band) {
  for (size_t position = 0; position < band.columns.size(); ++position) {
    const DiskId disk = band.columns[position], wanted = band.wanted[position];
    if (wanted == 0) return "a column has no disk to be on";
    if (disk != wanted) return "a column is being filled on disk " + std::to_string(wanted);
    if (!map.disk_serves(disk)) return "disk " + std::to_string(disk) + " is away";
  }
  return is_crowded(map, band.columns) ? "two columns are in one fault set" : "";
}

}  // namespace sp::map

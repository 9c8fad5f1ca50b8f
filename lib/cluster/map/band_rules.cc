#include "cluster/map/band_rules.h"

#include <algorithm>
#include <functional>
#include <set>

#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"

namespace sp::map {

namespace {

struct ColumnDisks {
  DiskId held = 0, wanted = 0;
};

// Zeros for a set that is not coded.
ColumnDisks column_disks(const Map& map, SetId set) {
  const Coding* const coding = coding_of(map, set.group);
  if (coding == nullptr) return {};
  const Column column = column_of_set(set, coding->data);
  const Band* const band = band_of(map, column.band);
  if (band == nullptr) return {};
  return {band->columns[column.position], band->wanted[column.position]};
}

// A column on its way out of the fault set that this one is wanted in; -1: none.
int column_leaving(const Map& map, const Band& band, size_t position) {
  const std::string goal = fault_set_of(map, band.wanted[position]);
  if (fault_set_of(map, band.columns[position]) == goal) return -1;
  for (size_t other = 0; other < band.columns.size(); ++other) {
    if (other == position || band.columns[other] == 0 || band.wanted[other] == 0) continue;
    if (fault_set_of(map, band.columns[other]) == goal &&
        fault_set_of(map, band.wanted[other]) != goal)
      return static_cast<int>(other);
  }
  return -1;
}

}  // namespace

const Coding* coding_of(const Map& map, GroupId group) {
  const auto found = map.codings.find(group);
  return found == map.codings.end() ? nullptr : &found->second;
}

const Band* band_of(const Map& map, SetId band) {
  const auto found = map.bands.find(band);
  return found == map.bands.end() ? nullptr : &found->second;
}

std::string scheme_text(uint32_t data) {
  return std::to_string(data) + '+' + std::to_string(parity_columns);
}

std::string band_text(SetId band) {
  return "band " + std::to_string(band.group) + '.' + std::to_string(band.index);
}

uint32_t fault_sets_for_columns(const Map& map, GroupId group) {
  const Template& row = map.templates.at(map.groups.at(group).template_name);
  std::set<std::string> found;
  for (const DiskId id : map.placement_groups.at(row.place_all).disks) {
    const auto disk = map.disks.find(id);
    const auto care = map.disk_care.find(id);
    const bool leaves = care != map.disk_care.end() && care->second.drain != Drain::off;
    if (disk != map.disks.end() && disk->second.capacity_bytes > 0 && !leaves)
      found.insert(node_fault_set_of(map, id));
  }
  return static_cast<uint32_t>(found.size());
}

std::string why_not_scheme(const Map& map, GroupId id, uint32_t data) {
  const std::string scheme = scheme_text(data);
  if (data != 2 && data != 4 && data != 8)
    return "there is no scheme " + scheme + "; choose 2+2, 4+2 or 8+2";
  if (map.cluster.feature_level < level_of_coding)
    return "erasure coding needs feature level " + std::to_string(level_of_coding) +
           "; upgrade all nodes, then 'sp-node raise-level'";
  const AllocationGroup& group = map.groups.at(id);
  const Template& row = map.templates.at(group.template_name);
  if (const Coding* const coding = coding_of(map, id); coding != nullptr && coding->data != data)
    return coding->ending != 0
               ? "what is coded as " + scheme_text(coding->data) +
                     " is still being brought back to copies; wait until that is over"
               : "it is coded as " + scheme_text(coding->data) +
                     "; bring it back to copies first ('--erasure none'), then choose " + scheme;
  if (spans_rooms(group.copies)) return "erasure coding does not work across two rooms";
  if (group.copies != 3)
    return "erasure coding needs 3 copies for new data, not " + std::to_string(group.copies) +
           "; change that with 'sp-template update --copies 3'";
  for (const std::string* other : {&row.place_tail, &row.place_head})
    if (!other->empty() && *other != row.place_all)
      return "erasure coding needs all copies in one placement group, not in '" + row.place_all +
             "' and '" + *other + "'; give the template only one";
  if (group.set_count < data || group.set_count > coded_sets_max)
    return scheme + " needs " + std::to_string(data) + " to " + std::to_string(coded_sets_max) +
           " disk sets, not " + std::to_string(group.set_count) +
           (group.set_count < data ? "; give it more with 'sp-template split'"
                                   : "; make another template and move the volumes there");
  if (group.set_count % data != 0)
    return "its disk sets are being split; wait until 'sp-template sets' shows the goal";
  const uint32_t found = fault_sets_for_columns(map, id);
  if (found >= data + parity_columns) return {};
  const uint32_t fitting = found >= 6 ? 4 : found >= 4 ? 2 : 0;
  return scheme + " needs disks in " + std::to_string(data + parity_columns) +
         " fault sets (a node without one is its own), and placement group '" + row.place_all +
         "' has them in " + std::to_string(found) + "; add disks of other nodes" +
         (fitting != 0 ? ", or choose " + scheme_text(fitting) : "");
}

std::string why_not_whole(const Map& map, const Band& band) {
  for (size_t position = 0; position < band.columns.size(); ++position) {
    const DiskId disk = band.columns[position], wanted = band.wanted[position];
    if (wanted == 0) return "a column has no disk to be on";
    if (disk != wanted) return "a column is being filled on disk " + std::to_string(wanted);
    if (!map.disk_serves(disk)) return "disk " + std::to_string(disk) + " is offline";
  }
  return is_crowded(map, band.columns) ? "two columns are in one fault set" : "";
}

uint32_t columns_serving(const Map& map, const Band& band) {
  return static_cast<uint32_t>(std::count_if(band.columns.begin(), band.columns.end(),
                                             [&map](DiskId id) { return map.disk_serves(id); }));
}

int losses_left(const Map& map, const Band& band) {
  std::map<std::string, int> by_fault_set;
  int spare = -static_cast<int>(data_columns(band));
  for (const DiskId disk : band.columns)
    if (map.disk_serves(disk)) ++by_fault_set[fault_set_of(map, disk)], ++spare;
  if (spare < 0) return -1;
  std::vector<int> counts;
  for (const auto& [name, count] : by_fault_set) counts.push_back(count);
  std::sort(counts.begin(), counts.end(), std::greater<>());
  int losses = 0;
  for (const int count : counts)
    if ((spare -= count) >= 0) ++losses;
  return losses;
}

std::vector<Column> columns_on(const Map& map, DiskId disk) {
  std::vector<Column> found;
  for (const auto& [id, band] : map.bands)
    for (size_t position = 0; position < band.columns.size(); ++position)
      if (band.columns[position] == disk || band.wanted[position] == disk)
        found.push_back({id, static_cast<uint8_t>(position)});
  return found;
}

std::vector<SetId> bands_lost_with(const Map& map, DiskId disk) {
  std::vector<SetId> found;
  for (const auto& [id, band] : map.bands) {
    const auto held = std::count(band.columns.begin(), band.columns.end(), disk);
    const auto lost = std::count(band.columns.begin(), band.columns.end(), DiskId{0});
    if (held > 0 && held + lost > parity_columns) found.push_back(id);
  }
  return found;
}

uint64_t next_revision(const Map& map, const Band& band) {
  return band.revision > map.index + 1 ? band.revision + 1 : map.index + 1;
}

int column_in_the_way(const Map& map, const Band& band, uint32_t position) {
  if (!map.disk_serves(band.columns[position])) return -1;
  const int first = column_leaving(map, band, position);
  int at = first;
  for (size_t steps = 0; at >= 0 && steps < band.columns.size(); ++steps) {
    if (at == static_cast<int>(position)) return -1;
    at = column_leaving(map, band, static_cast<size_t>(at));
  }
  return first;
}

std::vector<DiskId> final_target(const Map& map, const DiskSet& set) {
  const auto [held, wanted] = column_disks(map, set.id);
  std::vector<DiskId> target = set.target;
  if (wanted == 0 || target.front() != held) return target;
  if (const auto at = std::find(target.begin(), target.end(), wanted); at != target.end())
    *at = held;
  target.front() = wanted;
  return target;
}

std::vector<DiskId> target_meanwhile(const Map& map, const DiskSet& set,
                                     std::vector<DiskId> target) {
  const auto [held, wanted] = column_disks(map, set.id);
  if (set.target.front() != held || target.front() != wanted || !map.disk_serves(held))
    return target;
  std::vector<DiskId> meanwhile = target;
  std::replace(meanwhile.begin(), meanwhile.end(), held, wanted);
  meanwhile.front() = held;
  return is_crowded(map, meanwhile) && !is_crowded(map, target) ? target : meanwhile;
}

bool is_bound_to_column(const Map& map, SetId set, size_t place) {
  const auto [held, wanted] = column_disks(map, set);
  return wanted != 0 && (place == 0 || held != wanted);
}

}  // namespace sp::map

#include "sim/check/status_check.h"

#include <algorithm>

#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

namespace {

template <class Rows, class Predicate>
bool any_row(const Rows& rows, Predicate holds) {
  return std::ranges::any_of(rows, [&holds](const auto& row) { return holds(row.second); });
}

bool depends_on_one_node(const map::Map& map) {
  const auto votes = [](const auto& node) { return node.second.voting; };
  const auto manages = [](const auto& service) { return service.first.kind == ServiceKind::mgmt; };
  return std::ranges::count_if(map.nodes, votes) < 3 ||
         std::ranges::count_if(map.services, manages) == 1;
}

bool is_left(const Cluster& cluster, const api::Value& finding) {
  const map::Map& map = *cluster.newest_map();
  const std::string code = finding["code"].text_or_empty();
  if (code == "SINGLE-POINT") return depends_on_one_node(map);
  if (code == "ROOM-SETUP") return map::has_two_rooms(map);
  if (code == "MIN-COPIES")
    return any_row(map.groups, [](const auto& group) { return group.min_copies == 1; });
  if (code == "PLACEMENT")
    return any_row(map.groups, [](const auto& group) { return !group.warning.empty(); });
  if (code == "COPIES-MISSING")
    return any_row(map.sets, [&map](const map::DiskSet& set) {
      return set.target.size() < map.groups.at(set.id.group).copies;
    });
  if (code == "COPIES-CROWDED")
    return any_row(map.sets, [&map](const auto& set) { return map::is_crowded(map, set.target); });
  if (code == "COLUMNS-CROWDED")
    return any_row(map.bands, [&map](const map::Band& band) {
      return map::is_crowded(map, {band.columns.begin(), band.columns.end()});
    });
  if (code == "COLUMNS-MISSING")  // too few disks are left
    return any_row(map.bands,
                   [](const map::Band& band) { return std::ranges::count(band.wanted, 0) > 0; });
  // The simulated disks are small, and a finding foresees the objects of one more snapshot.
  if (code == "DISK-FULL") return true;
  if (code == "DISK-ERRORS")
    return finding["text"].text_or_empty().find("are repaired") != std::string::npos;
  // A leap of all clocks, and the troubles of a network, are remembered for a while.
  if (code == "CLOCK-WRONG") return finding["nodes"].elements().empty();
  return code == "NETWORK-FLAPS" || code == "NETWORK-LOSS" || code == "NETWORK-DAMAGE";
}

}  // namespace

std::string finding_without_cause(const Cluster& cluster, const api::Value& status,
                                  bool clocks_were_wrong) {
  for (const api::Value& finding : status["warnings"].elements()) {
    const std::string code = finding["code"].text_or_empty();
    // Nobody knows the age of a scrub that a wrong clock has dated.
    if (code == "SCRUB-LATE" && clocks_were_wrong) continue;
    if (finding["severity"].text_or_empty() != "note" && !is_left(cluster, finding))
      return code + ": " + finding["text"].text_or_empty();
  }
  return "";
}

}  // namespace sp::sim

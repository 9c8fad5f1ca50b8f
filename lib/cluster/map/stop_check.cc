#include "cluster/map/stop_check.h"

#include <algorithm>
#include <set>

#include "cluster/map/reach.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/rooms.h"
#include "cluster/map/target_rules.h"
#include "platform/base/client_id.h"

namespace sp::map {

namespace {

class Check {
 public:
  // Of the room, unless that is empty.
  Check(const Map& map, NodeId node, std::string_view room, int64_t now_ms,
        const StopLimits& limits)
      : map_(map), node_(node), limits_(limits) {
    result_.room = room;
    for (const auto& [id, row] : map.nodes)
      if (stops(id)) result_.nodes.push_back(id);
    for (const auto& [id, row] : map.maintenance)
      if (!stops(id) && is_in_maintenance(row, now_ms)) result_.in_maintenance.push_back(id);
    is_with_room_ = !room.empty() || is_room_in_maintenance(map, room_of_node(map, node), now_ms);
  }

  StopCheck run() {
    result_.is_down =
        std::ranges::none_of(result_.nodes, [this](NodeId id) { return map_.nodes.at(id).up; });
    look_at_voters();
    std::set<GroupId> in_use;
    for (const auto& [id, volume] : map_.volumes) in_use.insert(volume.group);
    for (const auto& [id, group] : map_.groups)
      if (in_use.contains(id)) look_at_sets(group);
    for (const auto& [id, coding] : map_.codings)
      if (in_use.contains(id)) look_at_bands(coding);
    for (const auto& [key, row] : map_.attachments) {
      const bool there = stops(map_.service_of(row.client).node);
      const bool named = std::find(result_.attached.begin(), result_.attached.end(), row.volume) !=
                         result_.attached.end();
      if (there && !named && !passes_on(row)) result_.attached.push_back(row.volume);
    }
    for (const auto& [key, row] : map_.remote_exports) {
      const bool there = stops(service_of_client(owner_of(map_, key)).node);
      if (there && row.serial == 0 && !has_other_service(key)) result_.attached.push_back(key);
    }
    look_at_management();
    return std::move(result_);
  }

 private:
  bool stops(NodeId node) const {
    return result_.room.empty() ? node == node_ : room_of_node(map_, node) == result_.room;
  }
  bool in_maintenance(NodeId node) const {
    return std::binary_search(result_.in_maintenance.begin(), result_.in_maintenance.end(), node);
  }
  bool stays(NodeId node) const {
    const auto row = map_.nodes.find(node);
    return !stops(node) && row != map_.nodes.end() && row->second.up && !in_maintenance(node);
  }
  NodeId node_of(DiskId disk) const {
    const auto row = map_.disks.find(disk);
    return row == map_.disks.end() ? NodeId{0} : row->second.server.node;
  }

  // What a target service has only for reading, as the source of a copy, nobody misses.
  bool passes_on(const Attachment& row) {
    const auto service = map_.services.find(service_of_client(row.client));
    if (service == map_.services.end() || !protocol_of(service->second)) return false;
    if (owner_of(map_, row.volume) != row.client) return true;
    return has_other_service(export_key(map_, row.volume));
  }
  bool has_other_service(VolumeId key) {
    const auto exported = map_.exports.find(key);
    std::string group = exported == map_.exports.end() ? "" : exported->second.group;
    if (const auto share = map_.shares.find(key); share != map_.shares.end())
      group = reach_word(share->second);  // shares of one network have the same services
    const auto [known, is_new] = has_other_service_.try_emplace(group);
    if (is_new)
      known->second = std::ranges::any_of(possible_owners(map_, key), [this](ClientId id) {
        return stays(service_of_client(id).node);
      });
    return known->second;
  }

  void look_at_voters() {
    for (const auto& [id, row] : map_.nodes) {
      if (!row.voting) continue;
      ++result_.voters;
      if (stays(id))
        ++result_.voters_left;
      else if (stops(id))
        result_.votes = true;
      else
        result_.voters_away.push_back(id);
    }
    result_.voters_needed = result_.voters / 2 + 1 + limits_.voters_spare;
  }

  void look_at_sets(const AllocationGroup& group) {
    StopCheck::Hanging found;
    found.template_name = group.template_name;
    found.copies = group.copies;
    const uint32_t of_room = is_with_room_ && spans_rooms(group.copies) ? copies_per_room : 0;
    const uint32_t away_max =
        std::min<uint32_t>(std::max(limits_.copies_away_max, of_room), group.copies);
    const uint32_t least = limits_.copies_min == 0 ? group.min_copies : limits_.copies_min;
    found.needed = std::max({least, group.copies - away_max, 1u});
    found.always = found.needed >= group.copies;
    std::set<DiskId> away;
    for (auto at = map_.sets.lower_bound({group.id, 0});
         at != map_.sets.end() && at->first.group == group.id; ++at)
      look_at_set(at->second, found, away);
    found.away.assign(away.begin(), away.end());
    if (!found.sets.empty()) result_.hanging.push_back(std::move(found));
  }

  void look_at_set(const DiskSet& set, StopCheck::Hanging& found, std::set<DiskId>& away) {
    const auto there = [this](DiskId disk) { return stops(node_of(disk)) && serves(disk); };
    const bool concerned = std::any_of(set.acting.begin(), set.acting.end(), there) ||
                           std::any_of(set.recovering.begin(), set.recovering.end(), there);
    const auto left = std::count_if(set.acting.begin(), set.acting.end(), [this](DiskId disk) {
      return serves(disk) && stays(node_of(disk));
    });
    if (!concerned || left >= found.needed) return;
    found.sets.push_back(set.id);
    found.recovering += set.recovering.empty() ? 0 : 1;
    for (const DiskId disk : set.target)
      if (!stops(node_of(disk)) && (!serves(disk) || !stays(node_of(disk)))) away.insert(disk);
  }
  bool serves(DiskId disk) const { return map_.disk_serves(disk); }

  void look_at_bands(const Coding& coding) {
    StopCheck::HangingBands found;
    found.template_name = map_.groups.at(coding.group).template_name;
    found.data = coding.data;
    found.needed = coding.data + parity_columns - std::min(limits_.copies_away_max, parity_columns);
    std::set<DiskId> away;
    for (auto at = map_.bands.lower_bound({coding.group, 0});
         at != map_.bands.end() && at->first.group == coding.group; ++at)
      look_at_band(at->second, found, away);
    found.away.assign(away.begin(), away.end());
    if (!found.bands.empty()) result_.hanging_bands.push_back(std::move(found));
  }

  void look_at_band(const Band& band, StopCheck::HangingBands& found, std::set<DiskId>& away) {
    uint32_t here = 0, left = 0;
    for (const DiskId disk : band.columns) {
      here += serves(disk) && stops(node_of(disk)) ? 1 : 0;
      left += serves(disk) && stays(node_of(disk)) ? 1 : 0;
    }
    if (here == 0 || left >= found.needed) return;
    found.bands.push_back(band.id);
    found.filling += band.columns != band.wanted ? 1 : 0;
    found.crowded += here > 1 ? 1 : 0;
    for (const DiskId disk : band.columns)
      if (disk != 0 && !stops(node_of(disk)) && (!serves(disk) || !stays(node_of(disk))))
        away.insert(disk);
  }

  void look_at_management() {
    bool here = false, elsewhere = false;
    for (const auto& [id, row] : map_.services)
      if (id.kind == ServiceKind::mgmt && row.up) (stops(id.node) ? here : elsewhere) = true;
    const auto& active = map_.cluster.active_mgmt;
    result_.management_ends = here && !elsewhere;
    result_.management_passes_on = elsewhere && active && stops(active->node);
  }

  const Map& map_;
  const NodeId node_;
  const StopLimits& limits_;
  bool is_with_room_ = false;  // all of a room may be stopped
  StopCheck result_;
  std::map<std::string, bool> has_other_service_;  // by target group; "": the shares
};

}  // namespace

StopCheck check_stop(const Map& map, NodeId node, int64_t now_ms, const StopLimits& limits) {
  return Check(map, node, "", now_ms, limits).run();
}

StopCheck check_room_stop(const Map& map, std::string_view room, int64_t now_ms) {
  return Check(map, 0, room, now_ms, {}).run();
}

bool is_room_in_maintenance(const Map& map, std::string_view room, int64_t now_ms) {
  if (room.empty() || nodes_in(map, room) == 0) return false;
  return std::ranges::all_of(map.nodes, [&](const auto& node) {
    const auto row = map.maintenance.find(node.first);
    return node.second.room != room ||
           (row != map.maintenance.end() && is_in_maintenance(row->second, now_ms));
  });
}

}  // namespace sp::map

// SpStatus: two rooms (cluster/map/rooms.h), and whether each could go on without the other.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/node_roles.h"
#include "cluster/map/rooms.h"
#include "mgmt/planning/cures.h"
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/planning/room.h"
#include "mgmt/planning/views.h"
#include "mgmt/status/client_warnings.h"
#include "mgmt/status/network_matrix.h"
#include "mgmt/status/parts.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// While a room is lost, each renewal of a lease waits for the witness.
constexpr std::chrono::milliseconds witness_round_trip_max{100};

struct Side {  // a room, or all that is in neither
  Side(const map::Map& map, std::string_view room);

  std::string_view name;
  std::vector<NodeId> nodes, voters, managers;
  std::vector<NodeId> may_vote;  // they are up and have that role, but no vote
  std::set<NodeId> with_disks;
  std::vector<DiskId> disks;
};

Side::Side(const map::Map& map, std::string_view room) : name(room) {
  for (const auto& [id, node] : map.nodes) {
    if (node.room != room) continue;
    nodes.push_back(id);
    if (node.voting)
      voters.push_back(id);
    else if (node.up && (map::roles_of(map, id) & map::node_role::voter) != 0)
      may_vote.push_back(id);
    if (map.services.contains({ServiceKind::mgmt, id, 1})) managers.push_back(id);
  }
  for (const auto& [id, disk] : map.disks) {
    if (map::room_of_disk(map, id) != room) continue;
    disks.push_back(id);
    with_disks.insert(disk.server.node);
  }
}

bool serves_nothing(const map::Map& map, const Side& room) {
  return !room.disks.empty() &&
         std::ranges::none_of(room.disks, [&map](DiskId disk) { return map.disk_serves(disk); });
}

// The room that serves nothing while the other one serves, and that other one.
std::optional<std::pair<Side, Side>> lost_and_left(const map::Map& map) {
  const auto names = map::rooms_of(map);
  if (!names) return std::nullopt;
  Side lost(map, (*names)[0]), left(map, (*names)[1]);
  if (!serves_nothing(map, lost)) std::swap(lost, left);
  if (!serves_nothing(map, lost) || left.disks.empty() || serves_nothing(map, left))
    return std::nullopt;
  return std::pair(std::move(lost), std::move(left));
}

// Each function adds a warning for each reason why the loss of a room would stop the other.
class RoomSetup {
 public:
  RoomSetup(const map::Map& map, const map::Rooms& names, Findings& findings)
      : map_(map),
        rooms_{Side(map, names[0]), Side(map, names[1])},
        outside_(map, ""),
        findings_(findings) {}

  void find_votes() {
    if (outside_.voters.empty()) return find_missing_witness();
    for (size_t index = 0; index < rooms_.size(); ++index) {
      const Side &room = rooms_[index], &other = rooms_[1 - index];
      const size_t others = other.voters.size() + outside_.voters.size();
      if (room.voters.size() < others) continue;
      Finding& finding =
          warn(fmt::format("room {} has {} of the {} votes, so its loss stops all I/O", room.name,
                           room.voters.size(), room.voters.size() + others));
      finding.of_nodes(room.voters);
      finding.advise(": give both rooms the same number of votes, for example with ",
                     other.may_vote.empty() ? cures::take_vote(room.voters.back())
                                            : cures::let_vote(other.may_vote.front()));
    }
  }

  void find_management() {
    for (size_t index = 0; index < rooms_.size(); ++index) {
      const Side &room = rooms_[index], &other = rooms_[1 - index];
      if (room.managers.empty() || !other.managers.empty() || !outside_.managers.empty()) continue;
      warn(fmt::format("only room {} runs sp-mgmt, so after its loss nothing can be attached or "
                       "healed: start sp-mgmt on a node of room {} too, such as node {}",
                       room.name, other.name, other.nodes.front()))
          .of_nodes(room.managers);
    }
  }

  // A template whose data is all in one room is somebody's choice.
  void find_templates() {
    for (const auto& [name, row] : map_.templates) {
      if (map::spans_rooms(row.copies) || !depends_on_both_rooms(row)) continue;
      const bool is_coded = map::coding_of(map_, row.group) != nullptr;
      Finding& finding = warn(fmt::format(
          "template {} spreads {} over both rooms, so the loss of a room stops its volumes", name,
          is_coded          ? "erasure-coded data"
          : row.copies == 1 ? "its only copy"
                            : fmt::format("{} copies", row.copies)));
      const bool has_own_places = policy_group(row.place_head, row) != row.place_all ||
                                  policy_group(row.place_tail, row) != row.place_all;
      if (is_coded || has_own_places)
        finding.text +=
            ": give it placement groups of one room, or move its volumes to a template with four "
            "copies";
      else
        finding.advise(": keep two copies in each room with ",
                       cures::keep_copies(name, limits::copies_in_rooms));
    }
  }

  void find_slow_witness(const NetworkMatrix& networks) {
    for (const NodeId witness : outside_.voters) {
      std::map<NodeId, uint32_t> quickest_us;  // of all networks
      for (const auto& [key, way] : networks.ways()) {
        const NodeId peer = key.low == witness ? key.high : key.low;
        if ((key.low != witness && key.high != witness) || way.round_trip_us == 0 ||
            map::room_of_node(map_, peer).empty() || !map_.nodes.at(peer).voting)
          continue;
        uint32_t& least = quickest_us.try_emplace(peer, way.round_trip_us).first->second;
        least = std::min(least, way.round_trip_us);
      }
      // If one voter of a room is near, the fault is in the links of the others.
      std::set<std::string_view> near_rooms;
      for (const auto& [peer, us] : quickest_us)
        if (std::chrono::microseconds(us) < witness_round_trip_max)
          near_rooms.insert(map::room_of_node(map_, peer));
      std::erase_if(quickest_us, [&](const auto& row) {
        return near_rooms.contains(map::room_of_node(map_, row.first));
      });
      if (quickest_us.empty()) continue;
      std::vector<NodeId> peers;
      for (const auto& [peer, us] : quickest_us) peers.push_back(peer);
      warn(fmt::format("a round trip between the witness, node {}, and {} {} takes {} or more, so "
                       "I/O may pause while a room is down: give the witness a quicker link",
                       witness, peers.size() == 1 ? "node" : "nodes", some_numbers(peers),
                       format_duration(witness_round_trip_max)))
          .of_node(witness);
    }
  }

  void note_limits() {
    if (has_warned_) return;
    std::vector<std::string> stopping;
    for (const auto& [name, row] : map_.templates)
      if (map::spans_rooms(row.copies) ? row.min_copies > map::copies_per_room
                                       : !survives_either_room(row))
        stopping.push_back(name);
    findings_.note(
        FindingCode::single_point,
        "the cluster survives the loss of one room or of the witness, but not of both; while a "
        "room is down, the loss of one more disk or vote may stop writes" +
            (stopping.empty()
                 ? ""
                 : fmt::format("; the loss of a room stops the writes to template{} {}",
                               stopping.size() == 1 ? "" : "s", some_of(stopping))));
  }

 private:
  Finding& warn(std::string text) {
    has_warned_ = true;
    return findings_.warn(FindingCode::room_setup, std::move(text));
  }

  void find_missing_witness() {
    for (const Side& room : rooms_) {
      for (const NodeId voter : room.voters) {
        if (room.with_disks.contains(voter) || !outside_.may_vote.empty()) continue;
        warn(fmt::format("the witness, node {}, is in room {}, so the loss of that room may stop "
                         "all I/O: move it to a third place, and remove 'room' from sp.toml",
                         voter, room.name))
            .of_node(voter);
        return;
      }
    }
    Finding& finding = warn(
        "no node outside the two rooms votes, so the loss of a room may stop "
        "all I/O: ");
    if (outside_.may_vote.empty())
      finding.text += "add a witness in a third place";
    else
      finding.advise("if that node is in a third place, run ",
                     cures::let_vote(outside_.may_vote.front()));
  }

  // Whether `holds` for the disks of each set and band of the template, and the number that it
  // needs.
  bool all_places(const map::Template& row, const auto& holds) const {
    for (auto at = map_.sets.lower_bound({row.group, 0});
         at != map_.sets.end() && at->first.group == row.group; ++at)
      if (!holds(map::final_target(map_, at->second), uint32_t{row.min_copies})) return false;
    for (auto at = map_.bands.lower_bound({row.group, 0});
         at != map_.bands.end() && at->first.group == row.group; ++at)
      if (!holds(at->second.wanted, uint32_t{map::data_columns(at->second)})) return false;
    return true;
  }
  uint32_t count_outside(const Side& room, const std::vector<DiskId>& disks) const {
    return static_cast<uint32_t>(std::ranges::count_if(disks, [&](DiskId disk) {
      return disk != 0 && map::room_of_disk(map_, disk) != room.name;
    }));
  }
  bool survives_either_room(const map::Template& row) const {
    return all_places(row, [this](const std::vector<DiskId>& disks, uint32_t needed) {
      return std::min(count_outside(rooms_[0], disks), count_outside(rooms_[1], disks)) >= needed;
    });
  }
  bool depends_on_both_rooms(const map::Template& row) const {
    const auto is_all_in = [&](const Side& room) {
      return all_places(row, [&](const std::vector<DiskId>& disks, uint32_t) {
        return count_outside(room, disks) == 0;
      });
    };
    return !survives_either_room(row) && std::ranges::none_of(rooms_, is_all_in);
  }

  const map::Map& map_;
  const std::array<Side, 2> rooms_;
  const Side outside_;
  Findings& findings_;
  bool has_warned_ = false;
};

}  // namespace

std::string_view lost_room(const map::Map& map, int64_t now_ms) {
  const auto sides = lost_and_left(map);
  const auto is_expected = [&](NodeId node) { return is_expected_down(map, node, now_ms); };
  if (!sides || std::ranges::all_of(sides->first.with_disks, is_expected)) return {};
  return sides->first.name;
}

void put_rooms(Json& json, const map::Map& map, const Reports& reports) {
  const auto names = map::rooms_of(map);
  if (!names) return;
  const DiskUsage usage = disk_usage(reports);
  const auto is_up = [&map](NodeId node) { return map.nodes.at(node).up; };
  json.key("rooms").begin_array();
  for (const std::string_view name : *names) {
    const Side room(map, name);
    uint64_t serving = 0, capacity = 0, used = 0;
    for (const DiskId disk : room.disks) {
      if (!map.disk_serves(disk)) continue;
      ++serving;
      capacity += map.disks.at(disk).capacity_bytes;
      if (usage.contains(disk)) used += usage.at(disk).blocks_used * limits::block_bytes;
    }
    json.begin_object().put("name", name);
    put_counts(json, "nodes", std::ranges::count_if(room.nodes, is_up), room.nodes.size());
    put_counts(json, "voters", std::ranges::count_if(room.voters, is_up), room.voters.size());
    put_counts(json, "disks", serving, room.disks.size());
    json.key("space").begin_object().put_number("capacity", capacity).put_number("used", used);
    json.end_object().end_object();
  }
  json.end_array();
}

void find_lost_room(const map::Map& map, int64_t now_ms, Findings& findings) {
  const auto sides = lost_and_left(map);
  if (!sides || lost_room(map, now_ms).empty()) return;
  const auto& [lost, left] = *sides;
  std::vector<NodeId> down;
  std::vector<std::string> volumes;
  for (const NodeId node : lost.nodes) {
    if (map.nodes.at(node).up) continue;
    down.push_back(node);
    std::ranges::move(attached_to(map, node), std::back_inserter(volumes));
  }
  std::string text = fmt::format("room {} is down{}, and room {} serves alone", lost.name,
                                 with_disks(lost.disks), left.name);
  if (!down.empty())
    text += fmt::format("; {} {} {} not answer", down.size() == 1 ? "node" : "nodes",
                        some_numbers(down), down.size() == 1 ? "does" : "do");
  if (!volumes.empty()) text += "; attached there: " + some_of(volumes);
  findings.warn(FindingCode::room_down, std::move(text))
      .of_nodes(down)
      .of_disks(lost.disks)
      .is_urgent = true;
}

void room_warnings(const map::Map& map, const NetworkMatrix& networks, Findings& findings) {
  const auto names = map::rooms_of(map);
  if (!names) return;
  RoomSetup setup(map, *names, findings);
  // After the loss of a room, an administrator may have moved the votes to the other.
  const bool is_whole = !lost_and_left(map);
  if (is_whole) setup.find_votes();
  setup.find_management();
  setup.find_templates();
  setup.find_slow_witness(networks);
  if (is_whole) setup.note_limits();
}

}  // namespace sp::mgmt

#include "sim/drill/room_drill.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "cluster/map/set_rules.h"
#include "platform/base/checksum.h"

namespace sp::sim {

namespace {

Error room_fault(std::string text) { return {Code::invalid, std::move(text)}; }

// The sum rises with each new epoch and each election that a leader has won.
uint64_t epochs_and_term(Cluster& cluster) {
  uint64_t sum = cluster.leader() == nullptr ? 0 : cluster.leader()->beacon.beacon->view().term;
  for (const auto& [id, set] : cluster.newest_map()->sets) sum += set.epoch;
  return sum;
}

}  // namespace

void RoomLink::set(Cluster& cluster, bool up) const {
  cluster.world.net().set_link(cluster.node(from).ip, cluster.node(to).ip, up);
  if (!is_one_way) cluster.world.net().set_link(cluster.node(to).ip, cluster.node(from).ip, up);
}

std::vector<RoomLink> links_between_rooms(const Cluster& cluster, bool is_one_way) {
  std::vector<RoomLink> links;
  for (const Cluster::Node& from : cluster.nodes)
    for (const Cluster::Node& to : cluster.nodes)
      if (from.room == "east" && to.room == "west") links.push_back({from.id, to.id, is_one_way});
  return links;
}

RoomDrill::RoomDrill(Cluster& cluster, uint64_t seed, Advance advance)
    : cluster_(cluster), draws_(mix64(seed ^ 0x2200a5U)), advance_(std::move(advance)) {}

Status RoomDrill::execute() {
  SP_CHECK(check_rest());
  if (draws_.below(2) == 0) SP_CHECK(change_leader());
  const auto blow = static_cast<Blow>(draws_.below(static_cast<uint64_t>(Blow::count)));
  SP_CHECK(strike(blow));
  if ((blow == Blow::cut || blow == Blow::cut_one_way) && serving_room() != "east")
    return room_fault("both rooms had complete copies, and the second one goes on");
  SP_CHECK(check_rest());
  mend();
  const auto has_begun = [this] { return serving_room().empty(); };
  if (!advance_(has_begun, std::chrono::seconds(60))) return room_fault("no room returns");
  SP_CHECK(wait(std::chrono::milliseconds(draws_.below(40))));
  SP_CHECK(strike(Blow::cut));
  mend();
  return settle();
}

Status RoomDrill::change_leader() {
  Cluster::Node* const leader = cluster_.leader();
  if (leader == nullptr) return room_fault("nobody leads");
  cluster_.end_beacon(*leader, Cluster::Death::process);
  SP_CHECK(wait(std::chrono::seconds(2)));
  return settle();
}

Status RoomDrill::deal(Blow blow) {
  cluster_.note(fmt::format("room drill: blow {}", static_cast<int>(blow)));
  if (blow == Blow::east_lost || blow == Blow::west_lost) {
    for (Cluster::Node& node : cluster_.nodes)
      if (node.room == (blow == Blow::east_lost ? "east" : "west"))
        cluster_.end_node(node, Cluster::Death::silent);
    return {};
  }
  std::vector<RoomLink> links = links_between_rooms(cluster_, blow == Blow::cut_one_way);
  while (!links.empty()) {
    std::swap(links[draws_.below(links.size())], links.back());
    links.back().set(cluster_, false);
    links.pop_back();
    if (blow == Blow::cut_one_by_one && !links.empty())
      SP_CHECK(wait(std::chrono::milliseconds(draws_.below(1200))));
  }
  return {};
}

Result<io::Duration> RoomDrill::strike(Blow blow) {
  SP_CHECK(deal(blow));
  const io::Instant struck = cluster_.world.now();
  std::map<std::string, io::Duration> longest;  // by room
  const auto is_over = [&] {
    for (const VolumeId volume : cluster_.volumes) {
      const Cluster::ClientProcess* const client = cluster_.holder_of(volume);
      if (client == nullptr) continue;
      io::Duration& time = longest[cluster_.node(client->node).room];
      time = std::max(time,
                      std::min(cluster_.wait_of(volume).standstill, cluster_.world.now() - struck));
    }
    return cluster_.world.now() - struck > pause_max;
  };
  if (!advance_(is_over, 2 * pause_max)) return room_fault("a checker has failed");
  const std::string room = serving_room();
  if (room.empty()) return room_fault("no room serves all sets: " + cluster_.unsettled());
  if (longest[room] > pause_max)
    return room_fault("a client waits in room " + room + ", which goes on" + cluster_.waiting());
  return longest[room];
}

Status RoomDrill::check_rest() {
  const uint64_t before = epochs_and_term(cluster_);
  SP_CHECK(wait(std::chrono::seconds(2)));
  if (epochs_and_term(cluster_) == before) return {};
  return room_fault("epochs or terms rise although no link changes");
}

void RoomDrill::mend() {
  cluster_.note("room drill: all is mended");
  cluster_.world.net().heal();
  for (Cluster::Node& node : cluster_.nodes) cluster_.start_node(node);
}

Status RoomDrill::settle() {
  mend();
  if (advance_([this] { return cluster_.unsettled().empty(); }, std::chrono::seconds(90)))
    return {};
  return room_fault("not healed: " + cluster_.unsettled());
}

std::string RoomDrill::serving_room() const {
  const map::Map& map = *cluster_.newest_map();
  std::set<std::string> rooms;
  for (const auto& [id, set] : map.sets) {
    if (!map::may_decide(set, map.groups.at(id.group).min_copies)) return "";
    for (const DiskId disk : set.acting)
      rooms.insert(cluster_.node(map.disks.at(disk).server.node).room);
  }
  return rooms.size() == 1 ? *rooms.begin() : "";
}

Status RoomDrill::wait(io::Duration time) {
  const io::Instant until = cluster_.world.now() + time;
  if (advance_([&] { return cluster_.world.now() >= until; }, time + std::chrono::seconds(1)))
    return {};
  return room_fault("a checker has failed");
}

}  // namespace sp::sim

#include "sim/fault/left_out.h"

#include <algorithm>
#include <functional>
#include <set>
#include <vector>

#include "platform/base/checksum.h"
#include "sim/fault/rebirth.h"

namespace sp::sim {

namespace {

class NodesAway {
 public:
  NodesAway(Cluster& cluster, uint64_t seed) : cluster_(cluster), draws_(mix64(seed ^ 0x1ef7u)) {}

  std::string run() {
    choose_nodes();
    if (!clients_go_on_ && servers_may_write())
      return rebuild_from_disks(cluster_, draws_.number());
    fail();
    const Result<bool> rebuilt = rebuild_state(cluster_, {.era_id = new_era(), .away = away_});
    // The administrator was told to bring the other disks.
    if (rebuilt.ok() ? !*rebuilt : rebuilt.error().code() == Code::refused)
      return rebuild_stopped(cluster_, new_era());
    if (!rebuilt.ok()) return rebuilt.error().message();
    for (Cluster::Node& node : cluster_.nodes)
      if (!away_.contains(node.id)) start(node);
    pass(std::chrono::milliseconds(draws_.below(5000)));
    for (const NodeId node : away_) start(cluster_.node(node));
    pass(std::chrono::seconds(8), [this] { return are_disks_back(); });
    if (!are_disks_back())
      if (auto wrong = rebuild_again(); !wrong.empty()) return wrong;
    for (Cluster::Node& node : cluster_.nodes) cluster_.start_node(node);
    return "";
  }

 private:
  uint64_t new_era() { return draws_.number() | 1; }

  // A deleted snapshot is swept whenever clients have overwritten blocks of it.
  bool servers_may_write() const {
    const auto is_ghost = [](const auto& layer) { return layer.second.holders == 0; };
    return cluster_.setup.coding != 0 || !cluster_.unmerged().empty() ||
           std::ranges::any_of(cluster_.newest_map()->layers, is_ghost);
  }

  void choose_nodes() {
    const map::Map& map = *cluster_.newest_map();
    std::set<NodeId> with_disks;
    for (const auto& [id, disk] : map.disks)
      if (disk.up) with_disks.insert(disk.server.node);
    std::vector<NodeId> nodes(with_disks.begin(), with_disks.end());
    const uint64_t count = std::min<uint64_t>(1 + draws_.below(2), nodes.size() - 1);
    while (away_.size() < count) away_.insert(nodes[draws_.below(nodes.size())]);
    for (const auto& [id, disk] : map.disks)
      if (disk.up && away_.contains(disk.server.node)) disks_away_.push_back(id);
    clients_go_on_ = std::ranges::all_of(cluster_.volumes, [&](VolumeId volume) {
      return map.groups.at(map.volumes.at(volume).group).min_copies > count;
    });
    for (const NodeId node : away_)
      cluster_.note("a node will be away during the rebuild node=" + std::to_string(node));
  }

  // Some servers end before the others, so that the disks know different states and writes.
  void fail() {
    for (uint64_t left = draws_.below(4); left > 0; --left) {
      const uint64_t kind = draws_.below(4);
      const auto chosen = static_cast<NodeId>(1 + draws_.below(cluster_.setup.storage_nodes));
      for (Cluster::Node& node : cluster_.nodes) {
        const bool is_away = away_.contains(node.id);
        if (kind == 0 ? is_away : kind == 1 ? !is_away : node.id == chosen)
          cluster_.end_server(node, Cluster::Death::power);
      }
      pass(std::chrono::milliseconds(draws_.below(draws_.below(2) == 0 ? 300 : 2500)));
      if (draws_.below(2) == 0) continue;
      for (Cluster::Node& node : cluster_.nodes) cluster_.start_server(node);
      pass(std::chrono::milliseconds(draws_.below(600)));
    }
    stop_all();
  }

  void stop_all() {
    for (Cluster::Node& node : cluster_.nodes) cluster_.end_node(node, Cluster::Death::power);
  }

  void start(Cluster::Node& node) {
    if (clients_go_on_) return cluster_.start_node(node);
    if (!node.belongs) return;
    cluster_.start_beacon(node);
    if (node.server && node.server->direct) node.server->direct->start_service();
    cluster_.start_server(node);
  }

  bool are_disks_back() const {
    const map::Map* const map = cluster_.newest_map();
    return map != nullptr && std::ranges::all_of(disks_away_, [map](DiskId disk) {
             return map->disks.contains(disk) && map->disks.at(disk).up;
           });
  }

  std::string rebuild_again() {
    const Cluster::Node* const leader = cluster_.leader();
    if (leader == nullptr) return "no beacon leads after the first rebuild";
    cluster_.note("disks are refused, and the state is rebuilt again");
    stop_all();
    const Result<bool> rebuilt = rebuild_state(cluster_, {.era_id = new_era(), .log = leader->id});
    return rebuilt.ok() ? "" : "the second time: " + rebuilt.error().message();
  }

  void pass(io::Duration time, const std::function<bool()>& reached = {}) {
    const io::Instant until = cluster_.world.now() + time;
    while (cluster_.world.now() < until && !(reached && reached())) {
      cluster_.world.run_for(
          std::min<io::Duration>(std::chrono::milliseconds(100), until - cluster_.world.now()));
      cluster_.tend();
    }
  }

  Cluster& cluster_;
  io::SeededRandom draws_;
  std::set<NodeId> away_;
  std::vector<DiskId> disks_away_;
  bool clients_go_on_ = false;
};

}  // namespace

std::string rebuild_with_nodes_away(Cluster& cluster, uint64_t seed) {
  return NodesAway(cluster, seed).run();
}

}  // namespace sp::sim

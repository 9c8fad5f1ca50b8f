#include "sim/check/recoverable.h"

#include <algorithm>
#include <set>

#include "cluster/map/link_rules.h"

namespace sp::sim {

namespace {

// The nodes whose beacons are well, and that reach each other and their servers both ways; the one
// with the most broken links is left out first.
class Core {
 public:
  explicit Core(const Situation& situation) : situation_(situation) {
    for (const NodeFacts& node : situation.nodes) {
      if (node.beacon == Health::well) nodes_.insert(node.node);
      if (node.beacon == Health::ailing) sick_.insert(node.node);
    }
    for (const auto& [id, disk] : situation.disks) {
      if (disk.health == Health::ailing) sick_.insert(disk.node);
      storage_.insert(disk.node);
    }
    std::vector<NodeId> left_out;
    for (;;) {
      NodeId worst = 0;
      size_t most = 0;
      for (const NodeId node : nodes_) {
        const auto broken = static_cast<size_t>(std::count_if(
            nodes_.begin(), nodes_.end(), [&](NodeId other) { return !is_whole(node, other); }));
        if (broken > most) most = broken, worst = node;
      }
      if (worst == 0) break;
      nodes_.erase(worst);
      left_out.push_back(worst);
    }
    std::erase_if(left_out, [this](NodeId node) { return cut_off(node); });
    if (left_out.size() == 1 && is_only_cut(left_out.front())) partial_ = left_out.front();
  }

  // The one node at which all broken links end, while others reach it. 0: there is none.
  NodeId partial() const { return partial_; }

  bool is_only_sick(NodeId node) const { return sick_.size() == 1 && sick_.contains(node); }
  bool contains(NodeId node) const { return nodes_.contains(node); }
  Health link(NodeId from, NodeId to) const {
    return from == to ? Health::well : situation_.links[from - 1u][to - 1u];
  }
  bool both_ways(NodeId a, NodeId b) const {
    return link(a, b) == Health::well && link(b, a) == Health::well;
  }
  // A client that is refused at a port goes by another server.
  bool is_whole(NodeId a, NodeId b) const {
    const auto is_closed = [this](NodeId from, NodeId to) {
      return storage_.contains(from) && situation_.closed_ports.contains({from, to});
    };
    return both_ways(a, b) && !is_closed(a, b) && !is_closed(b, a);
  }
  // Nobody of the core hears the node, and it hears nobody of them.
  bool cut_off(NodeId node) const {
    return std::none_of(nodes_.begin(), nodes_.end(), [&](NodeId other) {
      return link(node, other) != Health::gone || link(other, node) != Health::gone;
    });
  }
  // Why nothing needs to be agreed, or nothing.
  std::string excuse() const {
    if (!situation_.network_well) return "links lose or hold back what is sent";
    std::set<std::set<NodeId>> groups;
    for (const NodeFacts& node : situation_.nodes) {
      if (contains(node.node)) {
        if (!node.voters.empty()) groups.insert(node.voters);
      } else if (node.beacon != Health::gone && !cut_off(node.node) && node.node != partial_ &&
                 !(node.beacon == Health::ailing && is_only_sick(node.node))) {
        return "node " + std::to_string(node.node) + " is neither well nor gone";
      }
    }
    if (groups.empty()) return "no voting beacon";
    for (const auto& voters : groups) {
      const auto here =
          static_cast<size_t>(std::count_if(voters.begin(), voters.end(), [this](NodeId node) {
            return contains(node) && able(node);
          }));
      if (here * 2 <= voters.size()) return "no majority of the voting beacons";
    }
    return "";
  }
  bool able(NodeId node) const { return situation_.nodes[node - 1u].able; }
  std::string text() const {
    std::string text = "nodes";
    for (const NodeId node : nodes_) text += " " + std::to_string(node) + (able(node) ? "v" : "");
    if (partial_ != 0) text += ", in part " + std::to_string(partial_);
    for (const NodeId node : nodes_)
      if (partial_ != 0 && !is_whole(node, partial_)) text += " -" + std::to_string(node);
    return text;
  }

 private:
  // Its links work or carry nothing, no node is sick, and no copy may have to be repaired from one
  // that it does not reach.
  bool is_only_cut(NodeId node) const {
    const auto is_ailing = [&](NodeId other) {
      return link(node, other) == Health::ailing || link(other, node) == Health::ailing;
    };
    const auto has_marks = [](const auto& disk) { return !disk.second.empty(); };
    return situation_.map != nullptr &&
           situation_.map->cluster.feature_level >= map::level_of_link_rules && sick_.empty() &&
           std::ranges::none_of(nodes_, is_ailing) &&
           std::ranges::none_of(situation_.spoiled, has_marks);
  }

  const Situation& situation_;
  std::set<NodeId> nodes_, sick_, storage_;
  NodeId partial_ = 0;
};

class Judge {
 public:
  explicit Judge(const Situation& situation) : situation_(situation), core_(situation) {}

  Verdict judge(const VolumeFacts& facts) const {
    Verdict verdict;
    verdict.volume = facts.volume;
    verdict.grounds = core_.text() + ", client " + std::to_string(facts.client_start) + ", disks";
    verdict.excuse = excuse(facts, verdict.grounds);
    return verdict;
  }

 private:
  std::string excuse(const VolumeFacts& facts, std::string& grounds) const {
    if (situation_.map == nullptr) return "no beacon runs";
    if (std::string common = core_.excuse(); !common.empty()) return common;
    if (facts.client != Health::well) return "its client does not run";
    if (!core_.contains(facts.client_node)) return "its client's node is cut off";
    // Either end of a broken link may be the one that goes on.
    if (core_.partial() != 0 && !core_.both_ways(facts.client_node, core_.partial()))
      return "its client's node is at a broken link";
    if (reaches_no_server(facts.client_node)) return "the port of each server is closed to it";
    const auto volume = situation_.map->volumes.find(facts.volume);
    if (volume == situation_.map->volumes.end()) return "it is not there";
    for (const auto& [id, row] : situation_.map->sets) {
      if (id.group != volume->second.group) continue;
      if (std::string why = set_excuse(row, grounds); !why.empty()) return why;
    }
    for (const auto& [id, band] : situation_.map->bands) {
      if (id.group != volume->second.group) continue;
      if (std::string why = band_excuse(band, grounds); !why.empty()) return why;
    }
    return "";
  }

  // A detour needs another server, which a small cluster may not have.
  bool reaches_no_server(NodeId client) const {
    bool is_refused = false;
    for (const auto& [id, disk] : situation_.disks) {
      if (health_of(id) == Health::gone) continue;
      if (!situation_.closed_ports.contains({client, disk.node})) return false;
      is_refused = true;
    }
    return is_refused;
  }

  std::string band_excuse(const map::Band& band, std::string& grounds) const {
    uint32_t gone = 0;
    bool has_other_gone = false;
    for (size_t position = 0; position < band.columns.size(); ++position) {
      const DiskId disk = band.columns[position];
      const Health health = health_of(disk);
      if (health == Health::ailing)
        return "disk " + std::to_string(disk) + " is neither well nor gone";
      if (health == Health::gone) gone |= 1u << position;
      const auto facts = situation_.disks.find(disk);
      const bool is_cut = facts != situation_.disks.end() &&
                          facts->second.node == core_.partial() &&
                          facts->second.health == Health::well;
      has_other_gone = has_other_gone || (health == Health::gone && !is_cut);
      grounds += (health == Health::well ? " +" : " -") + std::to_string(disk);
    }
    // The primary may be the node that reaches few others.
    if (core_.partial() != 0 && has_other_gone)
      return "band " + std::to_string(band.id.index) + " lacks a column, and links are broken";
    if (Atlas::worst_row(band, gone, situation_.spoiled) <= map::parity_columns) return "";
    return "band " + std::to_string(band.id.index) + " has too few columns";
  }

  // Adds the disks of the set to `grounds`.
  std::string set_excuse(const map::DiskSet& row, std::string& grounds) const {
    std::set<DiskId> members;
    for (const auto* list : {&row.acting, &row.recovering, &row.base, &row.target})
      members.insert(list->begin(), list->end());
    const auto is_well = [&](DiskId disk) { return health_of(disk) == Health::well; };
    const auto group = situation_.map->groups.find(row.id.group);
    const uint32_t needed = group == situation_.map->groups.end() ? 2u : group->second.min_copies;
    const bool has_enough = std::ranges::count_if(row.acting, is_well) >= needed;
    for (const DiskId disk : members) {
      const Health health = health_of(disk);
      if (health == Health::ailing &&
          !(has_enough && core_.is_only_sick(situation_.disks.at(disk).node)))
        return "disk " + std::to_string(disk) + " is neither well nor gone";
      grounds += (health == Health::well ? " +" : " -") + std::to_string(disk);
    }
    const std::string set = "set " + std::to_string(row.id.index);
    if (std::none_of(row.base.begin(), row.base.end(), is_well))
      return set + " has no complete copy";
    if (some_block_is_away(row)) return set + " has a block that no copy can give now";
    const auto there = std::count_if(row.target.begin(), row.target.end(), is_well);
    return static_cast<uint32_t>(there) >= needed ? "" : set + " has too few copies";
  }

  // Spoiled on each complete copy that is well.
  bool some_block_is_away(const map::DiskSet& row) const {
    std::map<std::pair<ObjectId, uint16_t>, std::ptrdiff_t> copies_spoiled;
    std::ptrdiff_t copies = 0;
    for (const DiskId disk : row.base) {
      if (health_of(disk) != Health::well) continue;
      ++copies;
      const auto marks = situation_.spoiled.find(disk);
      if (marks == situation_.spoiled.end()) continue;
      std::set<std::pair<ObjectId, uint16_t>> blocks;  // one may carry several marks of a block
      for (const Atlas::Mark& mark : marks->second)
        if (mark.set == row.id) blocks.emplace(mark.object, mark.block);
      for (const auto& block : blocks) ++copies_spoiled[block];
    }
    return std::any_of(copies_spoiled.begin(), copies_spoiled.end(),
                       [copies](const auto& entry) { return entry.second == copies; });
  }

  // A server does not serve without the beacon of its node.
  Health health_of(DiskId disk) const {
    const auto found = situation_.disks.find(disk);
    if (found == situation_.disks.end()) return Health::gone;
    const DiskFacts& facts = found->second;
    const bool alone = situation_.nodes[facts.node - 1u].beacon == Health::gone;
    if (facts.health == Health::gone || alone || core_.cut_off(facts.node) ||
        facts.node == core_.partial())
      return Health::gone;
    return core_.contains(facts.node) ? facts.health : Health::ailing;
  }

  const Situation& situation_;
  const Core core_;
};

}  // namespace

std::vector<Verdict> recoverable(const Situation& situation) {
  std::vector<Verdict> verdicts;
  const Judge judge(situation);
  for (const VolumeFacts& facts : situation.volumes) verdicts.push_back(judge.judge(facts));
  return verdicts;
}

}  // namespace sp::sim

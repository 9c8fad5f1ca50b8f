// Nodes that answer, but do not store the agreed log, as when their system disk hangs. Their
// services keep an old map, so no change is confirmed, and no new epoch starts that needs them.
#include <algorithm>

#include "cluster/map/stop_check.h"
#include "cluster/map/target_rules.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"

namespace sp::beacon {

namespace {

constexpr auto node_stuck_after = std::chrono::seconds(3);
constexpr auto idle_log_tried_after = std::chrono::seconds(30);
constexpr auto stop_check_interval = std::chrono::milliseconds(500);

// A node with only clients holds up nobody else.
bool serves_others(const map::Map& map, NodeId node) {
  return std::ranges::any_of(map.services, [node](const auto& entry) {
    const auto& [id, row] = entry;
    return id.node == node && row.up &&
           (id.kind == ServiceKind::server || id.kind == ServiceKind::mgmt || protocol_of(row));
  });
}

// The node does not count for the quorum anyway.
bool writes_go_on_without(const map::Map& map, NodeId node, int64_t now_ms) {
  const auto check = map::check_stop(map, node, now_ms, {.copies_away_max = UINT32_MAX});
  return check.hanging.empty() && check.hanging_bands.empty();
}

}  // namespace

// A node is measured by entries that a majority has stored. So if all disks are slow together, no
// node is stuck.
void Leader::watch_log(const map::Node& node, NodeWatch& watch) {
  const io::Instant now = host_.clock.now();
  const raft::Raft& raft = consensus_.raft();
  const auto progress = raft.progress().find(node.id);
  LogWatch& log = watch.log;
  if (node.id == options_.self || progress == raft.progress().end() ||
      now - watch.heard > limits::node_silent_after) {
    log = {};
    return;
  }
  const bool is_late = log.awaited != 0 && now - log.awaited_since > node_stuck_after;
  if (progress->second.match >= log.awaited) {
    // A node that was late first has to catch up with the entries that have followed.
    if (!is_late) log = {};
    log.awaited = raft.commit_index();
    log.awaited_since = now;
    return;
  }
  if (!is_late || (log.is_taken_out && !node.up) || (log.is_stuck && now < log.check_at)) return;
  if (!std::exchange(log.is_stuck, true))
    host_.log.warning("a node answers, but does not store the agreed log", {{"node", node.id}});
  log.check_at = now + stop_check_interval;
  const map::Map& map = consensus_.state().map();
  // The map does not show yet that such a node's copies are gone.
  const bool is_another_leaving = std::ranges::any_of(map.nodes, [&](const auto& other) {
    return other.first != node.id && other.second.up && is_taken_out(other.first);
  });
  log.is_taken_out = !is_another_leaving && serves_others(map, node.id) &&
                     !SP_PLANTED_BUG(leader_keeps_stuck_node) &&
                     writes_go_on_without(map, node.id, host_.clock.wall_ms());
}

// A log that nobody writes would hide its hung or dead disk until the node is needed for a quorum.
void Leader::try_logs() {
  const io::Instant now = host_.clock.now();
  const raft::Index last = consensus_.raft().last_index();
  if (std::exchange(logs_tried_index_, last) != last) logs_tried_ = now;
  if (now - logs_tried_ < idle_log_tried_after || consensus_.raft().commit_index() != last) return;
  logs_tried_ = now;
  if (!SP_PLANTED_BUG(leader_leaves_idle_logs_untried))
    consensus_.submit(raft::Propose{++last_tag_, {}});
}

bool Leader::is_taken_out(NodeId node) const {
  const auto watch = nodes_.find(node);
  return watch != nodes_.end() && watch->second.log.is_taken_out;
}

}  // namespace sp::beacon

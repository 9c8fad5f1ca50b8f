// What nodes say of themselves: what their clocks show, and who has the number of another one.
#include "consensus/beacon/leader.h"

namespace sp::beacon {

uint8_t Leader::protocol(NodeId node) const {
  return node == options_.self ? options_.protocol : peers_.protocol(node);
}

void Leader::take_news(NodeId from, wire::NodeNews news) {
  clock_.heard(from, news.wall_ms, host_.clock.now());
  nodes_[from].doubles = std::move(news.doubles);
  nodes_[from].hears = news.hears;
  nodes_[from].state_dir = news.state_dir;
  nodes_[from].start_problem = std::move(news.start_problem);
  if (news.networks) nodes_[from].networks = std::move(*news.networks);
}

void Leader::time_told(const wire::ClusterTime& time) {
  if (!leading()) clock_.told(time, host_.clock.now());
}

void Leader::keep_time() {
  const map::Map& map = consensus_.state().map();
  const io::Instant now = host_.clock.now();
  clock_.look(map, now);
  if (const auto time = clock_.to_note(map, now)) events_.propose(map::NoteTime{*time});
}

bool Leader::has_era() const {
  const map::Map& map = consensus_.state().map();
  if (map.cluster.id == 0 || map.cluster.feature_level < map::level_of_eras) return true;
  return era_ != 0 && !map.eras.empty() && map.eras.rbegin()->second.id == era_;
}

void Leader::begin_era() {
  const io::Instant now = host_.clock.now();
  if (era_ != 0 && now - era_proposed_ < limits::node_silent_after) return;
  if (era_ == 0) era_ = host_.random.number() | 1;
  era_proposed_ = now;
  events_.propose(map::BeginEra{era_, host_.clock.wall_ms()});
}

wire::ServiceReport Leader::report_of_node(NodeId node, const NodeWatch& watch) const {
  wire::ServiceReport report;
  const io::Instant now = host_.clock.now();
  report.service = {ServiceKind::beacon, node, 1};
  report.age_ms = static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(now - watch.heard).count());
  report.node.clock_ahead_ms = clock_.ahead_ms(node);
  report.node.doubles = watch.doubles;
  report.node.networks = watch.networks;
  report.node.is_stuck = watch.log.is_stuck;
  report.node.state_dir = watch.state_dir;
  report.node.start_problem = watch.start_problem;
  if (node != options_.self) return report;
  report.node.dates_wait_ms = static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(clock_.waits(now)).count());
  report.node.links = link_news();
  return report;
}

}  // namespace sp::beacon

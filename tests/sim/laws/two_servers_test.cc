// Two servers and a witness: how long the loss of one pauses writes, and who wins a tie.
#include <fmt/format.h>

#include <algorithm>

#include "platform/base/units.h"
#include "sim/laws/shapes.h"

namespace sp::sim::laws {

namespace {

constexpr auto pair_pause_max = std::chrono::seconds(2);

Shape pair_led_by(NodeId leader) {
  Shape shape = *std::ranges::find(shapes(), "two servers", &Shape::name);
  shape.leader = leader;
  return shape;
}

Status form_pair(Case& one, NodeId leader) {
  SP_TRY(const Health health, pair_led_by(leader).form(one));
  if (!health.is_ok()) return broken("all is well, and the status is " + health.text());
  const bool has_one_note = health.find("SINGLE-POINT") && !health.find("MIN-COPIES");
  return has_one_note ? Status() : broken("the shape has not one note");
}

Status pauses_briefly(Case& one) {
  SP_CHECK(one.wait(std::chrono::seconds(5)));
  const io::Duration pause = one.take_longest_wait();
  one.cluster.note("the longest wait was " + format_duration(pause));
  return pause <= pair_pause_max ? Status() : broken("writes wait for " + format_duration(pause));
}

Status first_wins_tie(Case& one, NodeId leader) {
  Cluster& cluster = one.cluster;
  SP_CHECK(form_pair(one, leader));
  const auto first_leads = [&] { return cluster.leader() == &cluster.node(1); };
  if (one.advance()(first_leads, std::chrono::seconds(45))) return broken("it hands over early");
  SP_CHECK(one.await("the first server does not lead", first_leads, std::chrono::seconds(20)));
  SP_CHECK(pauses_briefly(one));
  cluster.world.net().set_link(cluster.node(1).ip, cluster.node(2).ip, false);
  cluster.world.net().set_link(cluster.node(2).ip, cluster.node(1).ip, false);
  SP_CHECK(pauses_briefly(one));
  const map::Map& map = *cluster.newest_map();
  return map.disk_serves(1) && !map.disk_serves(2) ? Status() : broken("the first does not win");
}

}  // namespace

TEST_CASE("two servers: the loss of a node pauses writes for two seconds at most") {
  const ClusterSetup setup = pair_led_by(1).setup();
  for (NodeId leader = 1; leader <= 3; ++leader) {
    for (NodeId lost = 1; lost <= 3; ++lost) {
      judge(fmt::format("pair: node {} leads, node {} is lost", leader, lost), setup,
            [&](Case& one) -> Status {
              SP_CHECK(form_pair(one, leader));
              one.cluster.end_node(one.cluster.node(lost), Cluster::Death::silent);
              return pauses_briefly(one);
            });
    }
  }
  judge("pair: only the witness has the newest entry", setup, [](Case& one) -> Status {
    SP_CHECK(form_pair(one, 1));
    SP_CHECK(leave_newest_entry_to_witness(one));
    one.cluster.end_node(one.cluster.node(1), Cluster::Death::silent);
    return pauses_briefly(one);
  });
}

TEST_CASE("two servers: the first leads after a minute of full health, and wins a tie") {
  const ClusterSetup setup = pair_led_by(1).setup();
  for (const NodeId leader : {NodeId{2}, NodeId{3}}) {
    judge(fmt::format("pair: node {} leads at first", leader), setup,
          [leader](Case& one) { return first_wins_tie(one, leader); });
  }
  judge("pair: no hand-over while a server is down", setup, [](Case& one) -> Status {
    SP_CHECK(form_pair(one, 2));
    one.cluster.stop_work();
    one.cluster.end_server(one.cluster.node(1), Cluster::Death::process);
    SP_CHECK(one.wait(std::chrono::seconds(70)));
    return one.cluster.leader() == &one.cluster.node(2) ? Status() : broken("it has handed over");
  });
}

}  // namespace sp::sim::laws

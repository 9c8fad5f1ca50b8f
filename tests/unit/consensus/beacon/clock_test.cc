// The cluster's time: what wrong clocks can do, and what they cannot.
#include "consensus/beacon/cluster_clock.h"

#include "cluster.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms, begin_ms = 1'800'000'000'000;

// A leader's clock, fed by nodes whose clocks are `ahead_ms` of the true time.
struct Clocks {
  explicit Clocks(NodeId nodes) {
    for (NodeId id = 1; id <= nodes; ++id) map.nodes[id] = {.id = id, .up = true};
  }
  int64_t true_ms() const { return begin_ms + (now.ns - start.ns) / 1'000'000; }
  void pass(io::Duration time) {
    now = now + time;
    for (const auto& [id, node] : map.nodes)
      if (node.up) clock.heard(id, true_ms() + ahead_ms[id], now);
    clock.look(map, now);
    if (const auto known = clock.to_note(map, now)) map.clocks[1] = {1, *known};
  }
  int64_t due_ms() const {  // ahead of the true time, or -1: nothing is
    const int64_t due = clock.time(now).due_ms;
    return due == 0 ? -1 : due - true_ms();
  }
  void add_date() { map.lineages[7] = {.volume = 7, .frozen = true, .delete_at_s = 1}; }

  io::Instant start{123'456'789'000'000}, now = start;
  map::Map map;
  std::map<NodeId, int64_t> ahead_ms;
  beacon::ClusterClock clock;
};

}  // namespace

TEST_CASE("one wrong clock of three changes nothing, and is named by how much it differs") {
  Clocks c(3);
  c.ahead_ms = {{2, 30 * day_ms}};
  c.pass(100ms);
  CHECK_EQ(c.due_ms(), 0);
  CHECK_EQ(c.clock.time(c.now).now_ms, c.true_ms());
  CHECK_EQ(c.clock.ahead_ms(2), 30 * day_ms);
  CHECK_EQ(c.clock.ahead_ms(3), 0);
  c.ahead_ms = {{1, -30 * day_ms}};
  c.pass(3s);
  c.pass(3s);
  CHECK_EQ(c.due_ms(), 0);
  CHECK_EQ(c.clock.ahead_ms(1), -30 * day_ms);
}

TEST_CASE("of two clocks that differ the earlier one deletes, and the later one gives dates") {
  Clocks c(2);
  c.ahead_ms = {{2, day_ms}};
  c.pass(100ms);
  CHECK_EQ(c.due_ms(), 0);
  CHECK_EQ(c.clock.time(c.now).now_ms, c.true_ms() + day_ms);
}

TEST_CASE("nothing is due while fewer than half of the nodes say what their clocks show") {
  Clocks c(3);
  c.clock.heard(1, c.true_ms(), c.now);
  c.clock.look(c.map, c.now);
  CHECK_EQ(c.due_ms(), -1);
  CHECK_EQ(c.clock.time(c.now).now_ms, 0);
}

TEST_CASE("a leap of most clocks is waited out for an hour, unless they come back") {
  Clocks c(3);
  c.pass(100ms);
  c.add_date();
  c.ahead_ms = {{1, 30 * day_ms}, {2, 30 * day_ms}};
  c.pass(10s);
  CHECK_EQ(c.due_ms(), -1);
  CHECK(c.clock.waits(c.now) > 59min);
  c.ahead_ms = {};
  c.pass(4s);
  c.pass(4s);
  CHECK_EQ(c.due_ms(), 0);
  c.ahead_ms = {{1, day_ms}, {2, day_ms}};
  c.pass(10s);
  for (int i = 0; i < 59; ++i) c.pass(1min);
  CHECK_EQ(c.due_ms(), -1);
  c.pass(2min);
  CHECK_EQ(c.due_ms(), day_ms);
}

TEST_CASE("clocks that are set back make no dates that are over when they are right again") {
  Clocks c(3);
  c.pass(100ms);
  c.ahead_ms = {{1, -365 * day_ms}, {2, -365 * day_ms}, {3, -365 * day_ms}};
  c.pass(4s);
  c.pass(4s);
  CHECK_EQ(c.clock.time(c.now).now_ms, c.true_ms());
}

TEST_CASE("after a start of all nodes the time goes on from what was agreed last, or waits") {
  Clocks c(3);
  c.add_date();
  SUBCASE("soon after it") {
    c.map.clocks[1] = {1, c.true_ms() - 5 * 60'000};
    c.pass(100ms);
    CHECK_EQ(c.due_ms(), 0);
  }
  SUBCASE("long after it, perhaps") {
    c.map.clocks[1] = {1, c.true_ms() - 2 * hour_ms};
    c.pass(100ms);
    CHECK_EQ(c.due_ms(), -1);
    CHECK_EQ(c.clock.time(c.now).now_ms, c.true_ms());
    for (int i = 0; i < 61; ++i) c.pass(1min);
    CHECK_EQ(c.due_ms(), 0);
  }
  SUBCASE("before it: nobody knows what time it is, until the clocks are set") {
    c.map.clocks[1] = {1, c.true_ms()};
    c.ahead_ms = {{1, -day_ms}, {2, -day_ms}, {3, -day_ms}};
    c.pass(100ms);
    CHECK_EQ(c.due_ms(), -1);
    CHECK_EQ(c.clock.time(c.now).now_ms, -1);
    c.ahead_ms = {};
    c.pass(4s);
    c.pass(4s);
    CHECK_EQ(c.due_ms(), 0);
  }
  SUBCASE("with nothing agreed") {
    c.pass(100ms);
    CHECK_EQ(c.due_ms(), -1);
  }
}

TEST_CASE("clocks that are behind after a start of all nodes do not give the first date") {
  Clocks c(3);
  c.pass(100ms);
  c.clock = {};
  c.ahead_ms = {{1, -365 * day_ms}, {2, -365 * day_ms}, {3, -365 * day_ms}};
  c.pass(100ms);
  CHECK_EQ(c.clock.time(c.now).now_ms, -1);
  c.ahead_ms = {};
  c.pass(4s);
  CHECK_EQ(c.clock.time(c.now).now_ms, c.true_ms());
}

TEST_CASE("the time is agreed on every ten minutes") {
  Clocks c(3);
  int noted = 0;
  const auto pass_hour = [&] {
    for (int i = 0; i < 3600; ++i) {
      const auto before = c.map.clocks;
      c.pass(1s);
      noted += c.map.clocks.size() != before.size() ||
                       (!before.empty() && c.map.clocks.at(1).known_ms != before.at(1).known_ms)
                   ? 1
                   : 0;
    }
  };
  pass_hour();
  CHECK_EQ(noted, 6);
}

TEST_CASE("services learn the cluster's time whatever the clock of their host shows") {
  Cluster cluster(3);
  cluster.form();
  const NodeId leads = cluster.leader();
  cluster.nodes.at(leads)->host->set_wall_offset_ms(-day_ms);
  auto& mgmt = cluster.add_management(1);
  mgmt.host->set_wall_offset_ms(30 * day_ms);
  const int64_t wrong_ms = mgmt.host->host().clock.wall_ms();
  cluster.world.run_for(5s);
  const wire::ClusterTime time = mgmt.member->time();
  CHECK(std::abs(time.due_ms + 30 * day_ms - wrong_ms - 5000) < 1000);
  CHECK(std::abs(time.now_ms - time.due_ms) < 1000);
  // The next leader goes on with it, and no other one is asked.
  cluster.kill(leads);
  REQUIRE(cluster.run_until([&] { return cluster.leader() != 0; }, 10s));
  cluster.world.run_for(2s);
  if (leads != 1)
    CHECK(std::abs(mgmt.member->time().due_ms + 30 * day_ms - mgmt.host->host().clock.wall_ms()) <
          1000);
}

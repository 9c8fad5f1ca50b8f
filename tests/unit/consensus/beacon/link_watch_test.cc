// Which nodes and links count as slow, from the round trips of surveys.
#include "consensus/beacon/link_watch.h"

#include <doctest/doctest.h>

#include <functional>

#include "platform/io/random.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

struct Surveyed {
  using RoundTrip = std::function<uint64_t(NodeId from, NodeId to)>;  // in milliseconds

  // Once a second. Nodes 1 to `servers` have servers, and one more has only a vote.
  void run(io::Duration time, const RoundTrip& round_trip) {
    for (const io::Instant until = now + time; now < until; now = now + 1s) {
      beacon::LinkResults results;
      for (NodeId from = 1; from <= servers + 1; ++from) {
        for (NodeId to = 1; to <= servers + 1; ++to) {
          const auto time_us = static_cast<uint32_t>(100 + 1000 * round_trip(from, to));
          results.add(from, {{ServiceKind::server, to, 1}, 3, 0, time_us});
        }
      }
      watch.take(std::move(results), (map::NodeMask{2} << servers) - 2, false, now);
    }
  }
  static RoundTrip slow_at(NodeId node) {
    return [node](NodeId from, NodeId to) { return (from == node) != (to == node) ? 200 : 0; };
  }

  NodeId servers = 3;
  beacon::LinkWatch watch{};
  io::Instant now{};
};

}  // namespace

TEST_CASE("links: a node is slow if it stays slow to all others") {
  Surveyed c;
  c.run(8s, Surveyed::slow_at(3));
  c.run(1s, Surveyed::slow_at(0));
  c.run(8s, Surveyed::slow_at(3));
  CHECK_EQ(c.watch.slow_nodes(c.now), 0);
  CHECK(c.watch.news(c.now).empty());
  c.run(3s, Surveyed::slow_at(3));
  CHECK_EQ(c.watch.slow_nodes(c.now), map::mask_of(3));
}

TEST_CASE("links: of two servers the slow one is only named") {
  Surveyed c{.servers = 2};
  c.run(20s, Surveyed::slow_at(2));
  CHECK_EQ(c.watch.slow_nodes(c.now), 0);
  CHECK((c.watch.news(c.now) == std::vector<wire::BadLink>{{2, 1, wire::LinkFault::slow}}));
}

TEST_CASE("links: two rooms, a distant witness and busy beacons are not slow") {
  io::SeededRandom random(1);
  for (int round = 0; round < 50; ++round) {
    Surveyed c{.servers = static_cast<NodeId>(2 + random.below(5))};
    const uint64_t in_first_room = random.below(c.servers);
    std::vector<uint64_t> busy_ms(c.servers + 2U);
    for (uint64_t& time : busy_ms) time = random.below(2) * random.below(240);
    c.run(12s, [&](NodeId from, NodeId to) {
      const uint64_t between_rooms = (from <= in_first_room) != (to <= in_first_room) ? 5 : 0;
      return busy_ms[from] + ((from > c.servers) != (to > c.servers) ? 100 : between_rooms);
    });
    CHECK_EQ(c.watch.slow_nodes(c.now), 0);
    CHECK_FALSE(c.watch.wants_survey());
  }
}

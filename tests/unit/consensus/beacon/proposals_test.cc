// A proposal's outcome is what this node's own log shows, whatever becomes of leaders.
#include "consensus/beacon/proposals.h"

#include "cluster.h"

using namespace sp;
using namespace sp::test;

namespace {

struct Origin {
  Origin() {
    proposals.propose({std::byte{1}}, false,
                      [this](Result<uint64_t> r) { outcome.emplace(std::move(r)); });
  }
  void apply(uint64_t index, uint64_t term, uint64_t number) {
    const beacon::Envelope envelope{3, 77, number, {}};
    const state::Applied applied;
    proposals.applied({index, term, raft::EntryKind::command, {}},
                      number == 0 ? nullptr : &envelope, &applied);
  }

  io::SimWorld world{1};
  io::SimHost& host = world.add_host("a", "10.0.0.1");
  // To the leader of term 5.
  void send(bool twice) {
    proposals.leader(1, 5);
    if (!twice) return;
    world.run_for(2 * limits::command_retry);  // clocks drift
    proposals.tick();
    REQUIRE(sent.size() == 2);
  }
  std::vector<wire::ForwardCommand> sent;
  beacon::Proposals proposals{
      host.host(), 3, 77, [this](const wire::ForwardCommand& forward) { sent.push_back(forward); }};
  std::optional<Result<uint64_t>> outcome;
};

}  // namespace

TEST_CASE(
    "a proposal waits for a leader, and is made again in a later term only when it cannot be "
    "committed any more") {
  Origin o;
  CHECK(o.sent.empty());
  o.proposals.leader(1, 5);
  REQUIRE(o.sent.size() == 1);
  CHECK(o.sent[0].term == 5);
  o.proposals.leader(0, 6);
  o.proposals.leader(2, 6);
  CHECK(o.sent.size() == 1);  // the entry may still stand in the new leader's log
  SUBCASE("it was in the log") {
    o.apply(10, 5, 1);
    o.apply(11, 6, 0);
    REQUIRE(o.outcome.has_value());
    CHECK(**o.outcome == 10);
    o.proposals.leader(2, 6);
    CHECK(o.sent.size() == 1);
  }
  SUBCASE("it was not") {
    o.apply(11, 6, 0);                           // the entry that opens the new term
    o.world.run_for(2 * limits::command_retry);  // clocks drift
    o.proposals.tick();
    REQUIRE(o.sent.size() == 2);
    CHECK(o.sent[1].term == 6);
    CHECK(o.sent[1].number == o.sent[0].number);
    o.apply(12, 6, 1);
    CHECK(**o.outcome == 12);
  }
}

TEST_CASE("a refusal for not leading frees a proposal only when it was sent once in that term") {
  for (const bool twice : {false, true}) {
    Origin o;
    o.send(twice);
    o.proposals.refused({1, 5, Code::unreachable, "not the leader"});
    o.proposals.leader(2, 6);
    CHECK(o.sent.size() == 2);
    CHECK(o.sent.back().term == (twice ? 5 : 6));
  }
}

TEST_CASE("a leader without room refuses a proposal only when it was sent once in that term") {
  for (const bool twice : {false, true}) {
    Origin o;
    o.send(twice);
    o.proposals.refused({1, 5, Code::transient, "too many commands wait"});
    REQUIRE_EQ(o.outcome.has_value(), !twice);
    if (!twice) {
      CHECK(o.outcome->error().code() == Code::transient);
      continue;
    }
    o.apply(10, 5, 1);  // there was room for the other one
    REQUIRE(o.outcome.has_value());
    CHECK(**o.outcome == 10);
  }
}

TEST_CASE("without a leader a proposal is unreachable, without an answer its outcome is unknown") {
  for (const bool led : {false, true}) {
    Origin o;
    if (led) o.proposals.leader(1, 5);
    o.world.run_for(2 * limits::command_connect_timeout);
    o.proposals.tick();
    REQUIRE(o.outcome.has_value());
    CHECK(o.outcome->error().code() == (led ? Code::timed_out : Code::unreachable));
  }
}

TEST_CASE("a proposal that is sent again within a term is applied once") {
  for (uint64_t seed = 130; seed < 134; ++seed) {
    CAPTURE(seed);
    Cluster cluster(3, seed);
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.formed() && cluster.leader() != 0; }, 30s));
    const NodeId leader = cluster.leader();
    const NodeId origin = leader == 1 ? 2 : 1;
    auto& mgmt = cluster.add_management(origin);
    REQUIRE(cluster.command(mgmt, map::CreateBucket{"b"}).ok());
    const uint64_t before = cluster.map(origin).buckets.at("b").version;
    const uint64_t term = cluster.view(leader).term;
    cluster.world.net().clog(ip_of(leader), ip_of(origin),
                             3 * limits::command_retry / 2);  // answers come late
    map::SetBucket set;
    set.name = "b";
    set.set["k"] = "v";
    REQUIRE(cluster.command(mgmt, set).ok());
    cluster.world.run_for(2s);
    CHECK(cluster.view(leader).term == term);
    CHECK(cluster.map(origin).buckets.at("b").version == before + 1);
  }
}

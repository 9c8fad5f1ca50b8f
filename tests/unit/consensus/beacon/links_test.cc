// Links that work in part: who is set apart, which copy goes, and who leads.
#include "sets.h"

using namespace sp;
using namespace sp::test;

namespace {

constexpr uint16_t server_port_of_links = 4201;

struct Linked : Sets {
  using Sets::Sets;

  static ServiceId server(NodeId node) { return {ServiceKind::server, node, 1}; }
  static NodeId node_of(DiskId disk) { return static_cast<NodeId>(disk / 10); }
  bool serves(NodeId node, NodeId seen_at = 2) const { return up_at(seen_at, server(node)); }
  void set_link(NodeId a, NodeId b, bool up) {
    world.net().set_link(ip_of(a), ip_of(b), up);
    world.net().set_link(ip_of(b), ip_of(a), up);
  }
  void set_port(NodeId from, NodeId to, bool open) {
    world.net().set_port(ip_of(from), ip_of(to), server_port_of_links, open);
  }
  // Nothing is agreed and nobody is elected meanwhile, but for the time of day.
  void check_at_rest(io::Duration time) {
    const auto state = [this] {
      std::vector<uint64_t> numbers{view(2).term};
      for (const auto& [id, one] : map(2).sets) numbers.push_back(one.revision);
      return numbers;
    };
    const auto before = state();
    world.run_for(time);
    CHECK(state() == before);
  }
};

}  // namespace

TEST_CASE("links: a server whose port is closed is set apart, and returns ever later") {
  Linked c(140);
  const auto set_port = [&c](bool open) {
    for (const NodeId from : {NodeId{1}, NodeId{2}}) c.set_port(from, 3, open);
    c.mgmt->report.unreachable.assign(open ? 0 : 1, Linked::server(3));
  };
  for (const auto trial : {10s, 20s}) {
    set_port(false);
    REQUIRE(c.run_until([&] { return !c.serves(3); }, 3s));
    CHECK((c.serves(1) && c.serves(2) && c.map(2).nodes.at(3).up));
    c.check_at_rest(6s);
    set_port(true);
    CHECK_FALSE(c.run_until([&] { return c.serves(3); }, trial - 2s));
    REQUIRE(c.run_until([&] { return c.serves(3); }, 5s));
  }
}

TEST_CASE("links: a node on trial returns when it is needed, and a new leader keeps it apart") {
  Linked c(141);
  for (const NodeId from : {NodeId{1}, NodeId{2}}) c.set_port(from, 3, false);
  c.mgmt->report.unreachable = {Linked::server(3)};
  REQUIRE(c.run_until([&] { return !c.serves(3); }, 3s));
  c.kill(1);
  c.restart(1);
  CHECK_FALSE(c.run_until([&] { return c.serves(3); }, 6s));
  c.world.net().heal();
  c.kill_service(c.server_of(21));
  CHECK(c.run_until([&] { return c.serves(3); }, 3s));
}

TEST_CASE("links: of two servers only one goes on, also if the witness leads") {
  Linked c(142, 3, 2, 4, 1);
  c.set_link(2, 3, false);
  for (const auto& [id, one] : std::map(c.map(1).sets))
    c.server_of(one.acting[0])
        .member->command(map::SetEvict{id, one.epoch, one.acting[1]},
                         [](const Result<uint64_t>&) {});
  c.world.run_for(3s);
  CHECK((c.serves(2) && !c.serves(3)));
  for (const auto& [id, one] : c.map(1).sets) CHECK(one.acting == std::vector<DiskId>{21});
  c.check_at_rest(5s);
}

TEST_CASE("links: a leader without the complete copies hands over before it declares them down") {
  Linked c(143, 3, 2, 4, 3);
  for (const auto& [id, one] : std::map(c.map(1).sets))
    REQUIRE(c.command(c.server_of(21), map::SetEvict{id, one.epoch, 11, true}).ok());
  c.set_link(1, 2, false);
  CHECK_FALSE(c.run_until([&] { return !c.serves(2, 3); }, 4s));
  CHECK_EQ(c.leader(), 3);
  CHECK(c.run_until([&] { return !c.serves(1, 3); }, 3s));
  CHECK(c.server_of(21).leased());
}

TEST_CASE("links: a set at min_copies gives up a copy across a broken link, and no other") {
  Linked c(144);
  const std::vector<DiskId> disks = c.row().acting;
  const auto complain_of = [&c](DiskId disk) {
    return c.command(c.primary(), map::SetEvict{c.set, c.row().epoch, disk, false, true}).ok();
  };
  REQUIRE(complain_of(disks[2]));
  CHECK_FALSE(complain_of(disks[1]));
  c.world.run_for(1s);
  c.set_port(Linked::node_of(disks[0]), Linked::node_of(disks[1]), false);
  CHECK(complain_of(disks[1]));
  c.world.run_for(100ms);
  CHECK(c.row().acting == std::vector{disks[0]});
  CHECK((c.serves(1) && c.serves(2) && c.serves(3)));
}

TEST_CASE("links: a leader with a lossy or slow link hands over, and no disk is blamed") {
  Linked c(145);
  SUBCASE("lossy") { c.world.net().set_interface(ip_of(1), 0, {.loss = 0.3}); }
  SUBCASE("slow") { c.world.net().set_interface(ip_of(1), 0, {.delay = 100ms}); }
  REQUIRE(c.run_until([&] { return c.leader() > 1; }, 6s));
  const map::TakeDiskOut suspend{.disk = 21, .why = "slow", .now_ms = 1, .suspend = true};
  CHECK_FALSE(c.command(c.server_of(11), suspend).ok());
  REQUIRE(c.run_until([&] { return !c.serves(1); }, 5s));
  CHECK((c.serves(2) && c.serves(3) && c.map(2).disks.at(21).up));
  c.check_at_rest(20s);
}

TEST_CASE("links: with good links nobody is set apart, however the processes stop and complain") {
  Linked c(146);
  for (const auto& [id, service] : c.services)
    service->report.unreachable = {Linked::server(1), Linked::server(2), Linked::server(3)};
  for (int round = 0; round < 60; ++round) {
    const auto node = static_cast<NodeId>(1 + c.world.random().below(3));
    io::SimHost* const host = round % 2 == 0 ? c.nodes.at(node)->host : c.server_of(10 * node).host;
    host->pause(std::chrono::milliseconds(100 + c.world.random().below(450)));
    CHECK_FALSE(c.run_until([&] { return !c.serves(1) || !c.serves(2) || !c.serves(3); }, 600ms));
  }
}

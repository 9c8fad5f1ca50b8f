// When a cut is closed: services say what they like here.
#include "cluster.h"

using namespace sp;
using namespace sp::test;

TEST_CASE("what a former leader has found of one freeze does not close the next") {
  Cluster c(3);
  c.form();
  const NodeId first = c.leader();
  Cluster::Service& server = c.add_service(ServiceKind::server, first);
  Cluster::Service& mgmt = c.add_management(first == 1 ? 2 : 1);
  const map::Map& now = mgmt.member->map();
  const auto agree = [&](Cluster::Service& by, const map::Command& command) {
    const auto done = c.command(by, command);
    REQUIRE_EQ(done.ok() ? "" : done.error().message(), "");
  };
  REQUIRE(c.run_until([&] { return server.leased() && now.disks.size() == 1; }, 10s));
  agree(mgmt, map::UpdatePlacementGroup{.name = "all", .add = {now.disks.begin()->first}});
  map::PutTemplate put{.set_count = 1};
  put.row.name = "t";
  put.row.copies = put.row.min_copies = 1;
  put.row.place_all = put.row.place_tail = put.row.place_head = "all";
  agree(mgmt, put);
  if (const map::DiskSet set = now.sets.begin()->second; !set.activated)
    agree(server, map::SetActivated{set.id, set.epoch});
  agree(mgmt, map::CreateVolume{.name = "v", .size_bytes = 1u << 20, .template_name = "t"});
  const VolumeId volume = now.find_volume("v")->id;

  agree(mgmt, map::FreezeVolume{volume});
  REQUIRE(c.run_until([&] { return server.member->map().cuts.size() == 1; }, 1s));
  c.world.net().partition({ip_of(first)});
  server.report.settled_index = server.member->map().index;
  REQUIRE(c.run_until([&] { return now.cuts.empty(); }, 10s));
  REQUIRE_FALSE(map::is_snapshot(now, volume));

  // One is open whenever the former leader comes back and sends its command again.
  c.world.net().heal();
  for (int round = 0; round < 3; ++round) {
    agree(mgmt, map::FreezeVolume{volume});
    REQUIRE(c.run_until([&] { return now.cuts.empty(); }, 10s));
    REQUIRE_FALSE(map::is_snapshot(now, volume));
  }
  CHECK(now.nodes.at(first).up);
}

TEST_CASE("a cut waits for a report that knows it, and for none about later cuts") {
  Cluster c(1);
  c.form();
  Cluster::Service& server = c.add_service(ServiceKind::server, 1);
  Cluster::Service& mgmt = c.add_management(1);
  const map::Map& now = mgmt.member->map();
  const auto agree = [&](Cluster::Service& by, const map::Command& command) {
    const auto done = c.command(by, command);
    REQUIRE_EQ(done.ok() ? "" : done.error().message(), "");
    return *done;
  };
  REQUIRE(c.run_until([&] { return server.leased() && now.disks.size() == 1; }, 10s));
  agree(mgmt, map::UpdatePlacementGroup{.name = "all", .add = {now.disks.begin()->first}});
  map::PutTemplate put{.set_count = 1};
  put.row.name = "t";
  put.row.copies = put.row.min_copies = 1;
  put.row.place_all = put.row.place_tail = put.row.place_head = "all";
  agree(mgmt, put);
  if (const map::DiskSet set = now.sets.begin()->second; !set.activated)
    agree(server, map::SetActivated{set.id, set.epoch});
  for (const char* const name : {"a", "b"})
    agree(mgmt, map::CreateVolume{.name = name, .size_bytes = 1u << 20, .template_name = "t"});

  const uint64_t first = agree(mgmt, map::OpenCut{{{now.find_volume("a")->id, "of-a"}}});
  agree(mgmt, map::OpenCut{{{now.find_volume("b")->id, "of-b"}}});
  SUBCASE("while the primaries stay") {
    c.add_service(ServiceKind::client, 1, 2);
    server.report.settled_index = first;
    REQUIRE(c.run_until([&] { return now.cuts.empty(); }, 10s));
    CHECK(now.find_volume("of-a") != nullptr);
  }
  SUBCASE("but for one about later servers and disks") {
    c.add_service(ServiceKind::server, 1, 2);
    REQUIRE(c.run_until([&] { return now.disks.size() == 2; }, 1s));
    server.report.settled_index = first;
    REQUIRE(c.run_until([&] { return now.cuts.empty(); }, 10s));
    CHECK(now.find_volume("of-a") == nullptr);
  }
  CHECK(now.find_volume("of-b") == nullptr);
}

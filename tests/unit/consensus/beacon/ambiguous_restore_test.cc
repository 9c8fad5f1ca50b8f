// Restores from the trash on which beacons below feature level 9 could disagree.
#include "cluster.h"

namespace sp::test {
namespace {

// A clone and the snapshot that is bound to it, both in the trash, at feature level 8.
struct BoundInTrash {
  explicit BoundInTrash(const std::string& snapshot_name) {
    c.versions[1] = {.feature_level_newest = 8};
    c.form();
    Cluster::Service& server = c.add_service(ServiceKind::server, 1);
    mgmt = &c.add_management(1);
    REQUIRE(c.run_until([&] { return server.leased() && c.map(1).disks.size() == 1; }, 10s));
    agree(map::UpdatePlacementGroup{.name = "all", .add = {c.map(1).disks.begin()->first}});
    map::PutTemplate put{.set_count = 1};
    put.row.name = "t";
    put.row.copies = put.row.min_copies = 1;
    put.row.place_all = put.row.place_tail = put.row.place_head = "all";
    agree(put);
    if (const map::DiskSet set = c.map(1).sets.begin()->second; !set.activated)
      REQUIRE(c.command(server, map::SetActivated{set.id, set.epoch}).ok());
    agree(map::CreateVolume{.name = "v", .size_bytes = 1U << 20, .template_name = "t"});
    snapshot = c.map(1).find_volume("v")->id;
    agree(map::FreezeVolume{snapshot});
    server.report.settled_index = c.map(1).index;
    REQUIRE(c.run_until([&] { return c.map(1).cuts.empty(); }, 10s));
    agree(map::CloneVolume{.snapshot = snapshot, .name = "clone"});
    clone = c.map(1).find_volume("clone")->id;
    agree(map::UpdateVolume{.volume = snapshot, .rename = snapshot_name});
    agree(map::UpdateSnapshot{snapshot, map::with_last_child});
    agree(map::TrashVolume{clone, 5, 105});
    agree(map::TrashVolume{snapshot, 6, 0});
  }
  std::string refusal(const map::Command& command) {
    const auto done = c.command(*mgmt, command);
    return done.ok() ? "" : done.error().message();
  }
  void agree(const map::Command& command) { REQUIRE_EQ(refusal(command), ""); }

  Cluster c{1};
  Cluster::Service* mgmt = nullptr;
  VolumeId snapshot = 0, clone = 0;
};

}  // namespace

TEST_CASE("a restore that would give one name twice is refused below feature level 9") {
  BoundInTrash world("golden");
  CHECK_NE(world.refusal(map::RestoreVolume{world.clone, "golden"}).find("'golden' of another"),
           std::string::npos);
  world.agree(map::RestoreVolume{world.clone, ""});
  CHECK(world.c.map(1).trash.empty());
}

TEST_CASE("beside an older node, a snapshot without a name has to be restored by itself") {
  BoundInTrash world("");
  CHECK_NE(world.refusal(map::RestoreVolume{world.clone, ""}).find("has no name"),
           std::string::npos);
  world.agree(map::RestoreVolume{world.snapshot, "named"});
  world.agree(map::RestoreVolume{world.clone, ""});
}

}  // namespace sp::test

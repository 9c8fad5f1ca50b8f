// What depends on a volume that moves to another member: bound snapshots, backups, and the trash.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

void add_site_rome(SystemRig& rig, size_t member) {
  SystemRig::ok(rig.post(member, "KV/Create/sites"));
  SystemRig::ok(rig.post(member, "KV/Set/sites",
                         R"({"set":{"rome":"[site:rome]\nid = 2gq.b\nvia = link\n"}})"));
}

void move_to_second(SystemRig& rig, const std::string& id) {
  SystemRig::ok(rig.move(0, id, 1));
  rig.until_moved(id, 1);
}

TEST_CASE("a bound snapshot is not deleted while it has a clone in another member") {
  SystemRig rig(51, 2, SystemRig::setup_of(1));
  const std::string source = rig.create(0, "source");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/source", R"({"name":"image","bind":true})"));
  const api::Value made =
      SystemRig::ok(rig.post(0, "VolumeCreate", R"({"name":"clone","parent":"image"})"));
  const std::string clone = "~" + made["globalId"].text_or_empty();
  bool is_kept = true;
  SUBCASE("the clone moves") { move_to_second(rig, clone); }
  SUBCASE("the snapshot moves") { move_to_second(rig, source); }
  SUBCASE("both move, and the clone arrives as a full copy") {
    for (const std::string& id : {source, clone})
      SystemRig::ok(rig.post(0, "VolumeUpdate/" + id, R"({"tags":{"cvm":"7"}})"));
    move_to_second(rig, source);
    REQUIRE(rig.row_in(1, clone) != nullptr);
  }
  SUBCASE("a snapshot without a clone stays bound") {
    SystemRig::ok(rig.post(0, "VolumeDelete/clone"));
    move_to_second(rig, source);
    is_kept = false;
  }
  SystemRig::ok(rig.post(0, "MultiCluster/VolumeDelete/source"));
  rig.pass(5s);
  CHECK_EQ(rig.get(0, "MultiCluster/Snapshot/image").error, is_kept ? "" : "objectDoesNotExist");
}

TEST_CASE("the calls for backups follow a volume to another member") {
  SystemRig rig(52, 2, SystemRig::setup_of(1));
  for (const size_t member : {0, 1}) add_site_rome(rig, member);
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"monday"})"));
  move_to_second(rig, id);
  const auto error_of = [&](const std::string& call, const char* subject) {
    return rig.post(0, call, fmt::format(R"({{"location":"rome",{}}})", subject)).error;
  };
  CHECK_EQ(error_of("VolumeBackup", R"("volume":"disk")"), "objectDoesNotExist");
  CHECK_EQ(error_of("MultiCluster/VolumeBackup", R"("volume":"disk")"), "");
  CHECK_EQ(error_of("MultiCluster/VolumesGroupBackup", R"("volumes":["disk"])"), "");
  CHECK_EQ(error_of("MultiCluster/SnapshotExport", R"("snapshot":"monday")"), "");
  CHECK_EQ(error_of("MultiCluster/SnapshotUnexport", R"("snapshot":"monday")"), "");
  CHECK_EQ(SystemRig::ok(rig.get(1, "SnapshotsList")).elements().size(), 3);
}

TEST_CASE("a volume that a site fills, or that a rehearsal uses, stays in its member") {
  SystemRig rig(57, 2, SystemRig::setup_of(1));
  const std::string disk = rig.create(0, "disk", R"(,"tags":{"cvm":"1"})");
  const std::string landing =
      rig.create(0, "x.receiving", R"(,"tags":{"cvm":"1","sp-receive":"1"})");
  const std::string rehearsed = rig.create(0, "rehearsed", R"(,"tags":{"sp-test":"shop"})");
  for (const std::string& id : {landing, rehearsed})
    CHECK_EQ(rig.move(0, id, 1, R"(,"dryRun":true)").error, "operationRefused");
  move_to_second(rig, disk);
  CHECK(rig.row_in(0, landing) != nullptr);
}

TEST_CASE("a snapshot stays in the member where a site or a tenant uses it") {
  SystemRig rig(53, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"gold"})"));
  Management::Call offer, withdraw;
  std::string reason;
  SUBCASE("a site") {
    add_site_rome(rig, 0);
    offer = Management::post("SnapshotExport", R"({"snapshot":"gold","location":"rome"})");
    withdraw = Management::post("SnapshotUnexport", R"({"snapshot":"gold","all":true})");
    reason = "exported to site 'rome'";
  }
  SUBCASE("a tenant") {
    SystemRig::ok(rig.post(0, "SpTenantCreate", R"({"name":"acme"})"));
    offer = Management::post("SpTenantUpdate/acme", R"({"images":["gold"]})");
    withdraw = Management::post("SpTenantUpdate/acme", R"({"images":[]})");
    reason = "an image of tenant 'acme'";
  }
  SystemRig::ok(rig.call(0, offer));
  REQUIRE_NE(rig.move(0, id, 1).text.find(reason), std::string::npos);

  SystemRig::ok(rig.call(0, withdraw));
  rig.net.lost_steps = {"move"};
  SystemRig::ok(rig.move(0, id, 1));
  SystemRig::ok(rig.call(0, offer));
  rig.net.lost_steps.clear();
  rig.until([&] { return rig.open_moves().find(reason) != std::string::npos; });
  SystemRig::ok(rig.call(0, withdraw));
  rig.until_moved(id, 1);
}

TEST_CASE("a name in the trash protects a namesake, but not its successor that has moved") {
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.keep_deleted = 1h;
  SystemRig rig(54, 2, setup);
  rig.create(0, "disk");
  SystemRig::ok(rig.post(0, "MultiCluster/VolumeDelete/disk"));
  const std::string successor = rig.create(0, "disk");
  move_to_second(rig, successor);
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeDelete/disk", R"({"now":true})").error,
           "operationRefused");
  SystemRig::ok(rig.post(0, "MultiCluster/VolumeDelete/disk"));
  CHECK(rig.row_in(1, successor) == nullptr);

  const std::string namesake = rig.create(1, "disk");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeDelete/disk").error, "operationRefused");
  CHECK(rig.row_in(1, namesake) != nullptr);
}

}  // namespace
}  // namespace sp::sim

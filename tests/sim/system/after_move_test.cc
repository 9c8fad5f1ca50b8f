// What depends on a volume that moves to another member: bound snapshots, backups, the trash, its
// settings, and the calls with which drivers start the move.
#include "cluster/map/field_codec.h"
#include "cluster/map/tenant_rules.h"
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

TEST_CASE("a volume keeps its limits and its tenant in another member, and on its way back") {
  SystemRig rig(58, 2, SystemRig::setup_of(1));
  for (const size_t member : {0, 1})
    SystemRig::ok(rig.post(member, "SpTenantCreate", R"({"name":"acme"})"));
  const std::string id = rig.create(0, "disk");
  const char* settings = R"({"iops":700,"bw":3145728,"guaranteedIops":50})";
  SUBCASE("limits of the whole volume") {
    SystemRig::ok(rig.post(0, "VolumeUpdate/disk", R"({"readIops":600})"));
    SystemRig::ok(rig.post(0, "VolumeUpdate/disk", R"({"iops":800,"limitsFor":86400})"));
  }
  SUBCASE("limits for each GiB") { settings = R"({"iops":2.5,"bw":65536,"limitType":"perGiB"})"; }
  SUBCASE("no limits") { settings = R"({"iops":0})"; }
  SystemRig::ok(rig.post(0, "VolumeUpdate/disk", settings));
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"monday"})"));
  SystemRig::ok(rig.post(0, "SpVolumeSetTenant/disk", R"({"tenant":"acme"})"));
  const map::Limits limits = rig.row_in(0, id)->limits;
  const auto described = [&rig](size_t member, const char* path) {
    return SystemRig::ok(rig.get(member, path)).elements().at(0);
  };
  const api::Value before = described(0, "Volume/disk");

  for (const size_t to : {1, 0}) {
    // The hidden copy has these limits of the move.
    SystemRig::ok(rig.move(1 - to, id, to, R"(,"iops":9000,"bw":104857600)"));
    rig.until_moved(id, to);
    CHECK(rig.row_in(to, id)->limits == limits);
    const api::Value after = described(to, "Volume/disk");
    for (const char* member : {"iops", "bw", "limitType", "guaranteedIops", "temporaryLimits"})
      CHECK_EQ(api::to_json(after[member]), api::to_json(before[member]));
    CHECK_EQ(after["tenant"].text_or_empty(), "acme");
    CHECK_EQ(described(to, "Snapshot/monday")["tenant"].text_or_empty(), "acme");
    CHECK_EQ(map::usage_of_tenant(rig.map(to), "acme").volumes, 1);
    CHECK_EQ(map::usage_of_tenant(rig.map(1 - to), "acme").volumes, 0);
  }
}

TEST_CASE("VolumeExport finds the volume in any member, and changes nothing") {
  SystemRig rig(59, 2, SystemRig::setup_of(1), false);
  const std::string id = rig.create(0, "disk", "", "");
  const char* const json = R"({"cluster":"m1"})";
  CHECK_EQ(rig.post(0, "VolumeExport/disk", json).error, "notSupported");
  rig.join(1);
  rig.until_filled();
  const auto row = map::encode_value(*rig.row_in(0, id));
  CHECK_EQ(rig.post(0, "VolumeExport/disk", json).error, "");
  CHECK_EQ(rig.post(1, "MultiCluster/VolumeExport/disk", json).error, "");
  CHECK_EQ(rig.post(1, "VolumeExport/disk", json).error, "objectDoesNotExist");
  CHECK_EQ(rig.post(1, "MultiCluster/VolumeExport/other", json).error, "objectDoesNotExist");
  CHECK(map::encode_value(*rig.row_in(0, id)) == row);
  CHECK_EQ(rig.open_moves(), "");
  CHECK(SystemRig::ok(rig.get(0, "VolumeExportsList"))["exports"].elements().empty());

  move_to_second(rig, id);
  CHECK_EQ(rig.post(0, "VolumeExport/disk", json).error, "objectDoesNotExist");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeExport/" + id, json).error, "");
}

TEST_CASE("VolumeMoveToRemote names the destination by its name or by its id") {
  SystemRig rig(60, 3, SystemRig::setup_of(1));
  const auto disk = rig.use(1, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk, R"({"name":"monday"})");
  const std::string by_id =
      fmt::format(R"("clusterId":"{}")", api::location_id(rig.member(1).cluster_id));
  const auto move = [&rig](const std::string& members) {
    return rig.post(2, "MultiCluster/VolumeMoveToRemote/disk", "{" + members + "}");
  };
  for (const std::string& wrong :
       {std::string(), R"("cluster":"m1",)" + by_id, std::string(R"("cluster":"rome")"),
        by_id + R"(,"onAttached":"yes")"})
    CHECK_MESSAGE(move(wrong).error == "invalidParam", wrong);
  CHECK_EQ(rig.post(0, "VolumeMoveToRemote/monday", "{" + by_id + "}").error, "objectDoesNotExist");
  CHECK_EQ(SystemRig::ok(move(by_id + R"(,"dryRun":true)"))["snapshots"].integer_or_zero(), 1);
  SystemRig::ok(move(R"("cluster":"simulated","onAttached":"export")"));
  CHECK_EQ(rig.open_moves(), "");

  // A client of the destination is no obstacle, and a driver may repeat its call.
  std::string members = by_id;
  SUBCASE("by id") {}
  SUBCASE("by name") { members = R"("cluster":"m1")"; }
  CHECK_EQ(api::to_json(SystemRig::ok(move(members))["volumes"]), R"(["disk"])");
  SystemRig::ok(move(members));
  rig.until_moved(disk.id, 1);
  SystemRig::ok(move(members));
  CHECK_EQ(rig.row_in(1, disk.id)->moves, 1);
  CHECK(rig.row_in(1, taken.id) != nullptr);
  rig.goes_on(disk);
  rig.verify(disk);
  rig.verify(taken);
}

TEST_CASE("onAttached says what VolumeMoveToRemote does with a client of another member") {
  SystemRig rig(61, 3, SystemRig::setup_of(1));
  const auto disk = rig.use(2, rig.create(0, "disk"));
  const auto move = [&rig](const char* more) {
    return rig.post(0, "VolumeMoveToRemote/disk", fmt::format(R"({{"cluster":"m1"{}}})", more));
  };
  SUBCASE("fail, which is the default") {
    for (const char* more : {"", R"(,"onAttached":"fail")", R"(,"dryRun":true)"})
      CHECK_EQ(move(more).error, "busy");
    SystemRig::ok(move(R"(,"onAttached":"detachForce","dryRun":true)"));
    CHECK_EQ(rig.open_moves(), "");
    rig.goes_on(disk);
  }
  SUBCASE("export") {
    SystemRig::ok(move(R"(,"onAttached":"export")"));
    rig.until_moved(disk.id, 1);
    rig.goes_on(disk);
  }
  SUBCASE("detach, which takes no device that is open") {
    CHECK_EQ(move(R"(,"onAttached":"detach")").error, "busy");
    CHECK_EQ(rig.open_moves(), "");
    rig.goes_on(disk);
    rig.verify(disk);
    SystemRig::ok(move(R"(,"onAttached":"detach")"));
    rig.until_moved(disk.id, 1);
    CHECK(rig.map(1).attachments.empty());
    CHECK(rig.hosts[2].devices.empty());
    SystemRig::ok(rig.reassign(2, disk.id, "rw"));
  }
  SUBCASE("detachForce") {
    SystemRig::ok(move(R"(,"onAttached":"detachForce")"));
    rig.until_moved(disk.id, 1);
    CHECK(rig.map(1).attachments.empty());
    CHECK_EQ(std::exchange(rig.hosts[2].taken_away, 0), 1);
    SystemRig::ok(rig.reassign(2, disk.id, "rw"));
  }
  CHECK_EQ(rig.hosts[2].taken_away, 0);
  rig.verify(disk);
}

TEST_CASE("SnapshotMoveToRemote moves a snapshot without its volume, and obeys onAttached") {
  SystemRig rig(62, 3, SystemRig::setup_of(1));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk, R"({"name":"monday","tags":{"a":"b"}})");
  SystemRig::ok(rig.reassign(2, taken.id, "ro", "", "snapshot"));
  const auto move = [&rig](const std::string& name, const char* more) {
    return rig.post(1, "MultiCluster/SnapshotMoveToRemote/" + name,
                    fmt::format(R"({{"cluster":"m1"{}}})", more));
  };
  CHECK_EQ(move("disk", "").error, "objectDoesNotExist");
  CHECK_EQ(move("monday", "").error, "busy");
  SystemRig::ok(move("monday", R"(,"onAttached":"detach","dryRun":true)"));
  CHECK_EQ(rig.open_moves(), "");
  REQUIRE(rig.hosts[2].find(taken.id) != nullptr);

  bool stays_attached = false;
  SUBCASE("export") {
    SystemRig::ok(move("monday", R"(,"onAttached":"export")"));
    stays_attached = true;
  }
  SUBCASE("detach") { SystemRig::ok(move("monday", R"(,"onAttached":"detach")")); }
  SUBCASE("detachForce") { SystemRig::ok(move(taken.id, R"(,"onAttached":"detachForce")")); }
  rig.until_moved(taken.id, 1);
  CHECK(rig.row_in(0, taken.id) == nullptr);
  CHECK_EQ(rig.row_in(1, taken.id)->name, "monday");
  CHECK_EQ(rig.row_in(1, taken.id)->tags.at("a"), "b");
  REQUIRE_EQ(rig.hosts[2].find(taken.id) != nullptr, stays_attached);
  if (stays_attached)
    CHECK(
        rig.member(0)
            .history.judge_cut(rig.hosts[2].content(taken.id, taken.book), taken.asked, taken.taken)
            .empty());
  rig.verify(taken);
  CHECK(rig.row_in(0, disk.id) != nullptr);
  rig.goes_on(disk);
  rig.verify(disk);
}

}  // namespace
}  // namespace sp::sim

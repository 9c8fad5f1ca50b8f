// The snapshots and recovery points of deleted volumes move together.
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

class Remains {
 public:
  explicit Remains(uint64_t seed, uint32_t nodes = 1) : rig(seed, 2, setup_with_trash(nodes)) {}

  void take_snapshot(const SystemRig::Disk& disk, const std::string& tags = "") {
    rig.goes_on(disk);
    snapshots.push_back(rig.snapshot(0, disk, fmt::format(R"({{"tags":{{{}}}}})", tags)));
  }
  void take_point(const std::vector<SystemRig::Disk>& disks, const std::string& slot) {
    for (const SystemRig::Disk& disk : disks)
      take_snapshot(disk, fmt::format(R"("vc-entity":"cvm:1","vc-slot":"{}","vc-volume":"{}")",
                                      slot, disk.id.substr(1)));
  }
  void remove(const SystemRig::Disk& disk) {
    rig.verify(disk);
    SystemRig::ok(rig.reassign(disk.host, disk.id, "detach"));
    SystemRig::ok(rig.post(0, "VolumeDelete/" + disk.id));
  }
  // With so many snapshots.
  std::string add_deleted_volume(int count) {
    const auto disk = rig.use(0, rig.create(0, "disk"));
    for (int i = 0; i < count; ++i) take_snapshot(disk);
    remove(disk);
    return disk.id;
  }

  SystemRig::Answer move(size_t snapshot, const char* more = R"(,"withRemains":true)") {
    return rig.post(0, "SnapshotMoveToRemote/" + snapshots.at(snapshot).id,
                    fmt::format(R"({{"cluster":"m1"{}}})", more));
  }
  // The member of each snapshot, as a digit. It checks their content too.
  std::string owners() {
    rig.until_at_rest();
    std::string text;
    for (const SystemRig::Snapshot& snapshot : snapshots) {
      for (size_t member = 0; member < rig.size(); ++member)
        if (rig.row_in(member, snapshot.id) != nullptr) text += std::to_string(member);
      rig.verify(snapshot);
    }
    return text;
  }
  int64_t bytes_of_snapshots(size_t member) {
    int64_t bytes = 0;
    const api::Value rows = SystemRig::ok(rig.get(member, "SnapshotsSpace"));
    for (const api::Value& row : rows.elements()) bytes += row["storedSize"].integer_or_zero();
    return bytes;
  }

  SystemRig rig;
  std::vector<SystemRig::Snapshot> snapshots;

 private:
  static ClusterSetup setup_with_trash(uint32_t nodes) {
    ClusterSetup setup = SystemRig::setup_of(nodes);
    setup.keep_deleted = std::chrono::hours(1);
    return setup;
  }
};

TEST_CASE("the snapshots of a deleted volume move together, and go on sharing their blocks") {
  Remains remains(61);
  SystemRig& rig = remains.rig;
  const auto disk = rig.use(0, rig.create(0, "disk"));
  remains.take_snapshot(disk);
  rig.verify(disk);
  for (int i = 0; i < 3; ++i) remains.snapshots.push_back(rig.snapshot(0, disk));
  remains.remove(disk);
  const int64_t before = remains.bytes_of_snapshots(0);

  CHECK_EQ(SystemRig::ok(remains.move(2))["remains"].elements().size(), 4);
  CHECK(SystemRig::ok(remains.move(0))["isMoving"].boolean_or_false());
  CHECK_EQ(remains.owners(), "1111");
  CHECK_EQ(remains.bytes_of_snapshots(1), before);

  // They are still the snapshots of one volume.
  SystemRig::ok(rig.post(1, "SnapshotMoveToRemote/" + remains.snapshots[0].id,
                         R"({"cluster":"simulated","withRemains":true})"));
  CHECK_EQ(remains.owners(), "0000");
}

TEST_CASE("a snapshot moves alone unless the request asks for more, and its volume is deleted") {
  Remains remains(62);
  SystemRig& rig = remains.rig;
  SUBCASE("the request does not ask") {
    remains.add_deleted_volume(2);
    SystemRig::ok(remains.move(0, ""));
  }
  SUBCASE("the volume is there") {
    const auto disk = rig.use(0, rig.create(0, "disk"));
    for (int i = 0; i < 2; ++i) remains.take_snapshot(disk);
    SystemRig::ok(remains.move(0));
  }
  CHECK_EQ(remains.owners(), "10");
}

TEST_CASE("recovery points move without their virtual machine only if that is deleted") {
  Remains remains(63);
  SystemRig& rig = remains.rig;
  const auto root = rig.use(0, rig.create(0, "root")), data = rig.use(0, rig.create(0, "data"));
  remains.take_point({root, data}, "20270101T0000Z");
  remains.take_snapshot(data);
  remains.take_point({root, data}, "20270102T0000Z");
  remains.remove(root);
  CHECK_EQ(remains.move(0).error, "operationRefused");
  remains.remove(data);
  CHECK_EQ(remains.move(0, "").error, "operationRefused");

  SUBCASE("a part of a point is named") {
    SystemRig::ok(remains.move(0));
    CHECK(SystemRig::ok(remains.move(1))["isMoving"].boolean_or_false());
  }
  SUBCASE("another snapshot is named") { SystemRig::ok(remains.move(2)); }
  CHECK_EQ(remains.owners(), "11111");
}

TEST_CASE("a move of snapshots ends when their volume is undeleted") {
  Remains remains(64);
  SystemRig& rig = remains.rig;
  const std::string id = remains.add_deleted_volume(3);
  SystemRig::ok(remains.move(1));
  rig.until([&] { return !rig.map(0).attachments.empty(); });
  rig.net.lost_steps = {"move"};
  SystemRig::ok(rig.post(0, "SpVolumeUndelete/" + id));
  rig.net.lost_steps.clear();
  rig.until_at_rest();
  CHECK(rig.map(0).attachments.empty());
  CHECK_EQ(remains.owners(), "000");
}

TEST_CASE("a frozen volume moves apart from its snapshots, and a bound one of them is kept") {
  Remains remains(66);
  SystemRig& rig = remains.rig;
  const auto disk = rig.use(0, rig.create(0, "disk"));
  for (int i = 0; i < 2; ++i) {
    rig.goes_on(disk);
    remains.snapshots.push_back(rig.snapshot(0, disk, R"({"bind":true})"));
  }
  SystemRig::ok(
      rig.post(0, "VolumeCreate",
               fmt::format(R"({{"name":"clone","parent":"{}"}})", remains.snapshots[1].id)));
  rig.verify(disk);
  SystemRig::ok(rig.reassign(0, disk.id, "detach"));
  SystemRig::ok(rig.post(0, "VolumeFreeze/disk"));
  CHECK_EQ(SystemRig::ok(remains.move(0))["remains"].elements().size(), 2);
  rig.until_at_rest();
  rig.pass(std::chrono::seconds(5));
  CHECK_EQ(remains.owners(), "11");
  CHECK(rig.row_in(0, disk.id) != nullptr);
}

TEST_CASE("the recovery points of an earlier virtual machine go with only one move") {
  Remains remains(67);
  SystemRig& rig = remains.rig;
  const auto old = rig.use(0, rig.create(0, "old"));
  for (const char* slot : {"20270101T0000Z", "20270102T0000Z"}) remains.take_point({old}, slot);
  remains.remove(old);
  const std::string id = rig.create(0, "new", R"(,"tags":{"cvm":"1"})");
  rig.net.lost_steps = {"move"};
  SUBCASE("the virtual machine is first") {
    CHECK_EQ(SystemRig::ok(rig.move(0, id, 1))["snapshots"].integer_or_zero(), 2);
    CHECK(SystemRig::ok(remains.move(0))["isMoving"].boolean_or_false());
  }
  SUBCASE("the points are first") {
    CHECK_EQ(SystemRig::ok(remains.move(0))["snapshots"].integer_or_zero(), 2);
    CHECK_EQ(SystemRig::ok(rig.move(0, id, 1))["snapshots"].integer_or_zero(), 0);
  }
  rig.net.lost_steps.clear();
  CHECK_EQ(remains.owners(), "11");
}

TEST_CASE("recovery points do not move to a member with points of another machine of that name") {
  Remains remains(69);
  SystemRig& rig = remains.rig;
  const auto disk = rig.use(0, rig.create(0, "older"));
  remains.take_point({disk}, "20270101T0000Z");
  remains.remove(disk);
  const std::string newer = rig.create(1, "newer");
  SystemRig::ok(rig.post(
      1, "VolumeSnapshot/newer",
      fmt::format(
          R"({{"tags":{{"vc-entity":"cvm:1","vc-slot":"20270102T0000Z","vc-volume":"{}"}}}})",
          newer.substr(1))));
  CHECK_EQ(remains.move(0).error, "operationRefused");
  CHECK_EQ(remains.owners(), "0");
}

TEST_CASE("old recovery points do not move to a member with other points of their volume") {
  Remains remains(68);
  SystemRig& rig = remains.rig;
  const auto disk = rig.use(0, rig.create(0, "disk", R"(,"tags":{"cvm":"1"})"));
  for (const char* slot : {"20270101T0000Z", "20270102T0000Z"}) remains.take_point({disk}, slot);
  SystemRig::ok(rig.post(0, "SnapshotDelete/" + remains.snapshots[0].id));
  SystemRig::ok(rig.move(0, disk.id, 1));
  rig.until_moved(disk.id, 1);
  SystemRig::ok(rig.post(0, "SpVolumeUndelete/" + remains.snapshots[0].id));
  CHECK_EQ(remains.move(0).error, "operationRefused");
  CHECK_EQ(remains.owners(), "01");
}

TEST_CASE("the snapshots of a deleted volume have one owner after a rebuild of their source") {
  Remains remains(65, 3);
  SystemRig& rig = remains.rig;
  remains.add_deleted_volume(3);
  SystemRig::ok(remains.move(1));
  rig.until([&] { return rig.row_in(1, remains.snapshots[0].id) != nullptr; });
  rig.end_member(0);
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 65), "");
  // The host reads the snapshots as a guest, for which its node has to enrol again.
  const auto has_key = [](const auto& node) { return !node.second.key.empty(); };
  rig.until([&] { return std::ranges::count_if(rig.map(0).node_keys, has_key) == 3; });
  CHECK_EQ(remains.owners(), "111");
}

}  // namespace
}  // namespace sp::sim

// A disk that has left a disk set may come back with the last copy of its data.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// One volume on one disk set of two copies, in the first member.
class OutdatedCopy {
 public:
  static constexpr uint64_t size_bytes = limits::object_bytes;

  explicit OutdatedCopy(size_t members) : rig(41, members, setup(), members > 1) {
    id = rig.create(0, "disk");
    SystemRig::ok(rig.post(0, "VolumeUpdate/disk",
                           fmt::format(R"({{"size":{},"shrinkOk":true}})", size_bytes)));
    SystemRig::ok(rig.reassign(0, id, "rw"));
  }

  std::vector<DiskId> complete() {
    const auto& base = rig.map(0).sets.begin()->second.base;
    return {base.begin(), base.end()};
  }

  void write(uint8_t value) {
    const std::vector<std::byte> content(256u << 10, std::byte{value});
    for (uint64_t offset = 0; offset < size_bytes; offset += content.size()) {
      bool is_written = false;
      rig.hosts[0].at(id).device->write(offset, content,
                                        [&](const Status& status) { is_written = status.ok(); });
      rig.until([&] { return is_written; });
    }
    rig.pass(1s);
  }

  // The first byte of a volume or snapshot that the host of that member has attached.
  int first_byte(size_t member, const std::string& of) {
    std::vector<std::byte> data(limits::block_bytes);
    bool is_over = false;
    rig.hosts[member].at(of).device->read(0, data, [&](const Status&) { is_over = true; });
    rig.until([&] { return is_over; });
    return std::to_integer<int>(data.front());
  }

  void let_one_disk_leave() {
    left = complete().front();
    rig.member(0).end_server(node_of(left), SystemRig::Death::process);
    SystemRig::ok(
        rig.post(0, "PlacementGroupUpdate/all", fmt::format(R"({{"rmDisks":[{}]}})", left)));
    rig.until([&] { return complete().size() == 2 && std::ranges::count(complete(), left) == 0; });
    rig.pass(2s);
  }

  void lose_the_others_and_keep_it() {
    const std::vector<DiskId> lost = complete();
    for (const DiskId disk : lost)
      rig.member(0).end_server(node_of(disk), SystemRig::Death::process);
    rig.pass(5s);
    rig.member(0).start_server(node_of(left));
    rig.pass(60s);
    if (complete().size() == 2)
      SystemRig::ok(rig.post(0, fmt::format("DiskForget/{}", lost.front())));
    SystemRig::ok(rig.post(0, fmt::format("DiskIgnore/{}", complete().front()),
                           fmt::format(R"({{"keepDisk":{}}})", left)));
  }

  SystemRig rig;
  std::string id;
  DiskId left = 0;

 private:
  static ClusterSetup setup() {
    ClusterSetup setup = SystemRig::setup_of(4);
    setup.copies = 2;
    setup.min_copies = 1;
    setup.sets = 1;
    return setup;
  }
  Cluster::Node& node_of(DiskId disk) {
    return rig.member(0).node(rig.map(0).disks.at(disk).server.node);
  }
};

TEST_CASE("an outdated copy stays while no complete one serves, and can be kept") {
  OutdatedCopy set(1);
  set.write(7);
  set.let_one_disk_leave();
  set.lose_the_others_and_keep_it();
  CHECK_EQ(set.first_byte(0, set.id), 7);
  set.rig.until([&] { return std::ranges::count(set.complete(), set.left) == 0; });
  CHECK_EQ(set.first_byte(0, set.id), 7);
}

TEST_CASE("a move does not overwrite its copy with an outdated copy that was kept") {
  size_t to = 0;
  SUBCASE("to another template") {}
  SUBCASE("to another member") { to = 1; }
  OutdatedCopy set(to + 1);
  SystemRig& rig = set.rig;
  set.write(7);
  set.let_one_disk_leave();
  set.write(8);
  if (to == 0) {
    DiskId spare = 1;
    while (spare == set.left || std::ranges::count(set.complete(), spare) != 0) ++spare;
    SystemRig::ok(
        rig.post(0, "PlacementGroupUpdate/far", fmt::format(R"({{"addDisks":[{}]}})", spare)));
    SystemRig::ok(
        rig.post(0, "VolumeTemplateCreate", R"({"name":"far","placeAll":"far","replication":1})"));
    SystemRig::ok(rig.post(0, "SpVolumeMove/disk", R"({"template":"far","bw":524288})"));
  } else {
    SystemRig::ok(rig.move(0, set.id, to, R"(,"bw":524288)"));
  }
  rig.pass(4s);
  set.lose_the_others_and_keep_it();
  rig.pass(60s);
  const std::string moving = api::to_json(SystemRig::ok(rig.get(0, "SpVolumesMoving")));
  CHECK_MESSAGE(moving.find("outdated copy") != std::string::npos, moving);

  SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/disk"));
  std::string salvaged;
  rig.until([&] {
    for (const auto& [id, row] : rig.map(to).volumes) {
      if (row.tags.contains("salvaged") && !map::in_open_cut(rig.map(to), id))
        salvaged = "~" + api::global_id(rig.map(to), id);
    }
    return !salvaged.empty();
  });
  SystemRig::ok(rig.reassign(to, salvaged, "ro", "", "snapshot"));
  CHECK_EQ(set.first_byte(to, salvaged), 8);
}

}  // namespace
}  // namespace sp::sim

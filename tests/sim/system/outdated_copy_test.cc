// A disk that has left a disk set may come back with the last copy of its data.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

TEST_CASE("an outdated copy stays while no complete one serves, and can be kept") {
  ClusterSetup setup = SystemRig::setup_of(4);
  setup.copies = 2;
  setup.min_copies = 1;
  setup.sets = 1;
  SystemRig rig(41, 1, setup, false);
  Cluster& cluster = rig.member(0);
  const auto complete = [&rig] {
    const auto& base = rig.map(0).sets.begin()->second.base;
    return std::vector<DiskId>(base.begin(), base.end());
  };
  const auto node_of = [&](DiskId disk) -> Cluster::Node& {
    return cluster.node(rig.map(0).disks.at(disk).server.node);
  };
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  client::BlockDevice& device = *rig.hosts[0].at(id).device;
  const std::vector<std::byte> content(limits::block_bytes, std::byte{7});
  bool is_written = false;
  device.write(0, content, [&](const Status& status) { is_written = status.ok(); });
  rig.until([&] { return is_written; });
  rig.pass(1s);
  const auto has_content = [&] {
    std::vector<std::byte> data(content.size());
    bool is_over = false;
    device.read(0, data, [&](const Status&) { is_over = true; });
    rig.until([&] { return is_over; });
    return data == content;
  };

  const DiskId left = complete().front();
  cluster.end_server(node_of(left), SystemRig::Death::process);
  SystemRig::ok(
      rig.post(0, "PlacementGroupUpdate/all", fmt::format(R"({{"rmDisks":[{}]}})", left)));
  rig.until([&] { return complete().size() == 2 && std::ranges::count(complete(), left) == 0; });
  rig.pass(2s);
  const std::vector<DiskId> lost = complete();
  for (const DiskId disk : lost) cluster.end_server(node_of(disk), SystemRig::Death::process);
  rig.pass(5s);
  cluster.start_server(node_of(left));
  rig.pass(30s);

  if (complete().size() == 2)
    SystemRig::ok(rig.post(0, fmt::format("DiskForget/{}", lost.front())));
  SystemRig::ok(rig.post(0, fmt::format("DiskIgnore/{}", complete().front()),
                         fmt::format(R"({{"keepDisk":{}}})", left)));
  CHECK(has_content());
  rig.until([&] { return std::ranges::count(complete(), left) == 0; });
  CHECK(has_content());
}

}  // namespace
}  // namespace sp::sim

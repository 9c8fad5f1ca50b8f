// A member whose nodes are restored from a backup.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

using NodeBackup = std::map<std::string, std::vector<std::byte>>;  // by path

NodeBackup back_up_nodes(Cluster& cluster) {
  NodeBackup backup;
  for (const Cluster::Node& node : cluster.nodes) {
    const beacon::Options options = cluster.beacon_options(node);
    std::vector<std::string> paths;
    if (node.server) paths = node.server->paths;
    paths.insert(paths.end(), {options.log_path, options.snapshot_path});
    for (const std::string& path : paths) {
      backup[path].resize(cluster.world.disks().size_bytes(path));
      cluster.world.disks().peek(path, 0, backup[path]);
    }
  }
  return backup;
}

TEST_CASE("a volume arrives whole in a member that has gone back in time during the copy") {
  const std::vector<std::byte> content(20U << 20, std::byte{1});
  SystemRig rig(44, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "large");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  rig.until([&] { return rig.hosts[0].find(id) != nullptr; });
  bool is_written = false;
  rig.hosts[0].at(id).device->write(0, content, [&](const Status& end) { is_written = end.ok(); });
  rig.until([&] { return is_written; });

  const VolumeId large = rig.row_in(0, id)->id;
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":524288)"));
  rig.pass(1s);
  const auto until_copied = [&](uint64_t bytes) {
    rig.until([&] {
      const auto& news = rig.active_service(0)->service->api().core().departures.begin()->second;
      return news.positions.contains(large) && news.positions.at(large) >= bytes;
    });
  };
  until_copied(content.size() / 10);
  const NodeBackup backup = back_up_nodes(rig.member(1));
  SUBCASE("its state has not changed since") {}
  SUBCASE("its state has changed since") { rig.create(1, "later"); }
  until_copied(content.size() / 2);

  rig.end_member(1);
  rig.hosts[1].kill();
  for (const auto& [path, bytes] : backup) rig.world().disks().poke(path, 0, bytes);
  rig.world().run_for(30s);
  rig.start_member(1);
  // A host that has seen the lost changes refuses the older state.
  rig.hosts[0].kill();
  rig.hosts[0].start();
  // Without the rig's checks, for which an agreed change never goes away.
  REQUIRE(rig.world().run_until([&] { return rig.map(0).departures.empty(); }, 5min));

  std::vector<std::byte> arrived(content.size());
  bool is_read = false;
  rig.hosts[0].at(id).device->read(0, arrived, [&](const Status& end) { is_read = end.ok(); });
  REQUIRE(rig.world().run_until([&] { return is_read; }, 1min));
  CHECK(rig.row_in(1, id) != nullptr);
  CHECK(arrived == content);
}

TEST_CASE("the directory follows a member that has gone back in time") {
  SystemRig rig(45, 3, SystemRig::setup_of(1));
  rig.create(1, "early");
  const NodeBackup backup = back_up_nodes(rig.member(1));
  for (int i = 0; i < 100; ++i) rig.create(1, fmt::format("lost{}", i));
  rig.end_member(1);
  rig.hosts[1].kill();
  for (const auto& [path, bytes] : backup) rig.world().disks().poke(path, 0, bytes);
  rig.world().run_for(5s);
  rig.start_member(1);
  rig.world().run_for(20s);

  rig.create(1, "later", "", "");
  rig.pass(5s);
  for (const std::string name : {"early", "later"})
    SystemRig::ok(rig.get(0, "MultiCluster/Volume/" + name));
  CHECK_EQ(rig.get(0, "MultiCluster/Volume/lost99").error, "objectDoesNotExist");
  rig.create(1, "lost99");
  rig.until_filled();
}

}  // namespace
}  // namespace sp::sim

// The state of a release below the floor is copied and raised before any service sees it.
#include "consensus/beacon/old_state.h"

#include "cluster.h"
#include "cluster/map/host_secrets.h"
#include "consensus/beacon/state_files.h"
#include "consensus/state/state.h"

namespace sp::test {
namespace {

constexpr char host_with_secret[] = "iqn.2026-01.org.example:a";

// Node 1 has the files, as after `sp-state rebuild`. Node 2 never comes.
struct OldCluster : Cluster {
  io::SimHost& tools = world.add_host("tools", "10.0.0.99");

  explicit OldCluster(uint32_t level, uint64_t seed = 1) : Cluster(2, seed) {
    rows[1].voting = false;
    const auto state = state::State::create_empty("").value();
    const auto agree = [&](const map::Command& command) {
      REQUIRE(state->apply(state->applied_index() + 1, command).status.ok());
    };
    agree(map::InitCluster{cluster_id, "test"});
    agree(map::RaiseFeatureLevel{level});
    for (const map::Node& row : rows) agree(map::PutNode{row});
    if (level >= map::level_of_targets)
      agree(map::PutTargetHost{host_with_secret, true, "u", "MARKED"});
    std::optional<Status> made;
    beacon::make_state_files(tools.host(), {"log1", "snapshot1"}, state->map(),
                             {1, 1, log_frames_bytes, snapshot_bytes},
                             [&made](Status status) { made = std::move(status); });
    REQUIRE(world.run_until([&] { return made.has_value(); }, 5s));
    REQUIRE(made->ok());
  }

  static std::string copy_of(const char* path) {
    return path + std::string(beacon::old_state_suffix);
  }
  uint32_t level_of_copy() {
    std::optional<Result<beacon::StateFiles>> read;
    beacon::read_state_files(
        tools.host(), {copy_of("log1"), copy_of("snapshot1")},
        [&read](Result<beacon::StateFiles> files) { read = std::move(files); });
    REQUIRE(world.run_until([&] { return read.has_value(); }, 5s));
    return read->ok() ? (*read)->map.cluster.feature_level : 0;
  }
  void await_service(Service& service) {
    REQUIRE(run_until([&] { return service.member->map().index != 0; }, 20s));
    CHECK_EQ(service.member->map().cluster.feature_level, feature_level_least);
    REQUIRE(run_until([&] { return service.leased(); }, 10s));
  }
};

TEST_CASE("an old state is copied, and raised to the floor before a service gets it") {
  for (uint32_t level = 7; level <= feature_level_least; ++level) {
    CAPTURE(level);
    OldCluster cluster(level);
    cluster.start(1);
    cluster.await_service(cluster.add_service(ServiceKind::server, 1));
    const auto& buckets = cluster.map(1).buckets;
    const bool is_careful = buckets.contains("sp-settings") &&
                            buckets.at("sp-settings").pairs.at("default-rules") == "careful";
    CHECK_EQ(is_careful, level < map::level_of_clouds);
    // The log still begins below the floor, and must not replace the copy.
    cluster.kill(1, io::SimHost::Death::power);
    cluster.restart(1);
    REQUIRE(cluster.run_until([&] { return cluster.leader() == 1; }, 20s));
    CHECK_EQ(cluster.level_of_copy(), level < feature_level_least ? level : 0);
  }
}

TEST_CASE("a power loss at any time before the raise leaves a whole copy of the old state") {
  bool is_raised = false;
  for (uint64_t events = 1; !is_raised; events += 1 + events / 4) {
    CAPTURE(events);
    OldCluster cluster(7, events);
    cluster.start(1);
    uint64_t left = events;
    cluster.world.run_until([&] { return left-- == 0; }, 20s);
    const map::Map* const map = cluster.nodes.at(1)->beacon->map();
    is_raised = map != nullptr && beacon::is_for_services(*map);
    cluster.kill(1, io::SimHost::Death::power);
    cluster.restart(1);
    cluster.await_service(cluster.add_service(ServiceKind::server, 1));
    CHECK_EQ(cluster.level_of_copy(), 7);
  }
}

TEST_CASE("a beacon that cannot keep the copy stops, and leaves the state as it was") {
  OldCluster cluster(9);
  const io::OpenOptions small{.mode = io::OpenOptions::Mode::create, .size_bytes = 4096};
  REQUIRE(cluster.tools.host().disks.open(OldCluster::copy_of("log1"), small).ok());
  cluster.start(1);
  const std::string& failure = cluster.nodes.at(1)->failure;
  REQUIRE(cluster.world.run_until([&] { return !failure.empty(); }, 5s));
  CHECK(failure.find("log1.before-raise: it exists with another size") != std::string::npos);
  CHECK(cluster.nodes.at(1)->beacon->map() == nullptr);
}

TEST_CASE("the sealing of secrets wipes the copy of an old state too") {
  OldCluster cluster(8);
  cluster.start(1);
  Cluster::Service& mgmt = cluster.add_service(ServiceKind::mgmt, 1);
  cluster.await_service(mgmt);
  const auto has_secret = [&] {
    std::vector<std::byte> bytes(beacon::SnapshotFile::disk_bytes(cluster.snapshot_bytes));
    cluster.world.disks().peek(OldCluster::copy_of("snapshot1"), 0, bytes);
    return memmem(bytes.data(), bytes.size(), "MARKED", 6) != nullptr;
  };
  REQUIRE(has_secret());
  const std::string sealed = std::string(map::sealed_prefix) + "k:00";
  REQUIRE(cluster.command(mgmt, map::PutSecretKey{0, {"k", "", {{"holder", "00"}}}}).ok());
  REQUIRE(cluster.command(mgmt, map::ResealSecrets{1, {{host_with_secret, sealed, ""}}}).ok());
  const auto left = [&] { return map::sealing_progress(cluster.map(1)).nodes_to_wipe; };
  REQUIRE(cluster.run_until([&] { return left() == std::vector<NodeId>{2}; }, 60s));
  CHECK_FALSE(has_secret());
}

}  // namespace
}  // namespace sp::test

// After the secrets of hosts are sealed, no file of a beacon has them in clear.
#include "cluster.h"
#include "cluster/map/host_secrets.h"

namespace sp::test {
namespace {

constexpr char wiped_host[] = "iqn.2026-01.org.example:a";

// The beacon must be dead.
bool has_marked_secret(io::SimHost& reader, const std::string& path) {
  auto disk = reader.host().disks.open(path, {.mode = io::OpenOptions::Mode::read_only});
  REQUIRE(disk.ok());
  std::vector<std::byte> bytes((*disk)->size_bytes());
  REQUIRE((*disk)->peek(0, bytes));
  return memmem(bytes.data(), bytes.size(), "MARKED", 6) != nullptr;
}

TEST_CASE("beacons wipe secrets in clear, also after an absence and with power cuts meanwhile") {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    CAPTURE(seed);
    Cluster cluster(3, seed);
    cluster.entries_kept = 4;
    cluster.form();
    io::SimHost& reader = cluster.world.add_host("reader", "10.0.0.99");
    Cluster::Service& mgmt = cluster.add_management(1);
    const auto agree = [&](const map::Command& command) {
      REQUIRE(cluster.command(mgmt, command).ok());
    };
    size_t buckets = 0;
    const auto work = [&](int commands) {
      for (int i = 0; i < commands; ++i) agree(map::CreateBucket{"b" + std::to_string(++buckets)});
    };
    const auto pass = [&](io::Duration time) { cluster.run_until([] { return false; }, time); };

    // Node 3 gets the secret in a snapshot.
    cluster.kill(3);
    agree(map::PutTargetHost{wiped_host, true, "u", "MARKED"});
    work(20);
    pass(2s);
    cluster.restart(3);
    REQUIRE(cluster.run_until([&] { return cluster.formed() && cluster.level(); }, 30s));
    work(20);
    pass(1s);
    cluster.kill(3);
    REQUIRE(has_marked_secret(reader, "log3"));
    REQUIRE(has_marked_secret(reader, "snapshot3"));

    agree(map::PutSecretKey{0, {"k", "", {{"holder", "00"}}}});
    agree(map::ResealSecrets{1, {{wiped_host, std::string(map::sealed_prefix) + "k:00", ""}}});
    pass(1990ms);
    work(static_cast<int>(seed) * 8);
    cluster.kill(2, io::SimHost::Death::power);
    cluster.restart(2);
    const auto left = [&] { return map::sealing_progress(cluster.map(1)).nodes_to_wipe; };
    REQUIRE(cluster.run_until([&] { return left() == std::vector<NodeId>{3}; }, 60s));
    cluster.restart(3);
    REQUIRE(cluster.run_until([&] { return left().empty(); }, 60s));

    for (NodeId node = 1; node <= 3; ++node) cluster.kill(node, io::SimHost::Death::power);
    for (NodeId node = 1; node <= 3; ++node) {
      CHECK_FALSE(has_marked_secret(reader, "log" + std::to_string(node)));
      CHECK_FALSE(has_marked_secret(reader, "snapshot" + std::to_string(node)));
      cluster.restart(node);
    }
    REQUIRE(cluster.run_until([&] { return cluster.leader() != 0 && cluster.level(); }, 30s));
    for (NodeId node = 1; node <= 3; ++node) {
      CHECK(cluster.nodes.at(node)->failure == "");
      CHECK(cluster.map(node).buckets.size() == buckets);
    }
  }
}

}  // namespace
}  // namespace sp::test

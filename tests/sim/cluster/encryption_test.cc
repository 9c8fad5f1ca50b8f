// A cluster encrypts its disks under load while nodes die, and changes and loses its keys.
#include <doctest/doctest.h>

#include <algorithm>

#include "cluster/map/encryption_rules.h"
#include "crash/fates.h"
#include "sim/cluster/stage.h"
#include "sim/workload/read_back.h"
#include "storage/disk/journal_disk.h"
#include "storage/store/log_page.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

struct EncryptedCluster {
  std::shared_ptr<disk::Keyring> keys = std::make_shared<disk::Keyring>(keys_of_nodes());
  Cluster cluster;

  explicit EncryptedCluster(uint64_t seed, bool is_new = false, bool has_journals = false)
      : cluster(seed, setup(is_new, has_journals)) {
    REQUIRE_EQ(cluster.start(), "");
    run(cluster, 300ms);
  }

  ClusterSetup setup(bool is_new, bool has_journals) const {
    ClusterSetup setup = one_volume();
    setup.disk_keys = keys;
    setup.formats_encrypted = is_new;
    setup.direct = 0b010;
    setup.hard_disks = has_journals ? 0b101 : 0;
    setup.journal_bytes = has_journals ? 2 << 20 : 0;
    setup.work.blocks = 24;
    setup.work.stride = 300;
    setup.world.disk.unwritten_is_noise = false;
    setup.world.disk.bytes_per_second = 200e6;
    setup.world.disk.crash_garbage = 0;  // the conversion relies on atomic sectors
    return setup;
  }

  std::string post(const std::string& call, const std::string& json) {
    return cluster.call_now(Management::post(call, json));
  }
  std::string set_key(const crypto::KeyPair& key, const std::string& more = "") {
    return post("SpRecoveryKeySet",
                R"({"publicKey":")" + key.public_key().text() + "\"" + more + "}");
  }
  void await(const std::function<bool()>& reached) {
    for (const auto until = cluster.world.now() + 60s; !reached(); cluster.tend()) {
      REQUIRE_MESSAGE(cluster.world.now() < until, cluster.unsettled());
      run(cluster, 5ms);
    }
  }
  size_t count(const std::function<bool(const map::DiskEncryption&)>& holds) const {
    size_t found = 0;
    if (const map::Map* const map = cluster.newest_map())
      for (const auto& [id, disk] : map->disks)
        found += holds(map::encryption_of(*map, id)) ? 1 : 0;
    return found;
  }
  void await_all(const std::function<bool(const map::DiskEncryption&)>& holds) {
    await([&] { return count(holds) == 3; });
  }
  void await_settled() {
    await([this] { return cluster.unsettled().empty(); });
  }
  void check_content() {
    cluster.stop_work();
    await_settled();
    ReadBack back(cluster, {});
    await([&back] { return back.done(); });
    REQUIRE_EQ(back.failure(), "");
    REQUIRE(back.damaged().empty());
    REQUIRE_EQ(cluster.history.check().value_or(""), "");
    cluster.world.run_for(2s);  // stores note their decisions lazily
    REQUIRE_EQ(cluster.compare_copies(), "");
    REQUIRE_EQ(cluster.check_disks(), "");
  }
};

TEST_CASE("a cluster whose nodes die while its disks are encrypted has what was acknowledged") {
  for (uint64_t seed = 1; seed <= (test::whole_run() ? 40 : 2); ++seed) {
    CAPTURE(seed);
    EncryptedCluster rig(seed, false, seed % 2 == 0);
    Cluster& cluster = rig.cluster;
    io::SeededRandom random(seed);
    REQUIRE_EQ(rig.set_key(keys_of_rescue().recovery_keys[0]), "");
    REQUIRE_EQ(rig.post("SpEncryptionSet", R"({"all":true})"), "");
    for (auto& node : cluster.nodes) {
      if (!node.server) continue;
      const auto boundary = [&] {
        std::array<std::byte, 512> record{};
        cluster.world.disks().peek(node.server->paths[0], 16 << 10, record);
        return load<uint64_t>(Bytes(record).subspan(16));
      };
      rig.await([&] { return boundary() > 4096; });
      cluster.world.run_for(std::chrono::microseconds(random.below(200'000)));
      const auto death = random.below(3) == 0 ? Cluster::Death::process : Cluster::Death::power;
      for (auto& dying : cluster.nodes) cluster.end_node(dying, death);
      if (node.id == 1) CHECK_LT(boundary(), cluster.setup.disk_bytes - 4096);
      for (auto& dead : cluster.nodes) cluster.start_node(dead);
    }
    rig.await_all(&map::DiskEncryption::is_encrypted);
    rig.check_content();
  }
}

TEST_CASE("no clear text stays in the journal of a disk that was encrypted in place") {
  EncryptedCluster rig(1, false, true);
  Cluster& cluster = rig.cluster;
  const Cluster::Node& node = cluster.nodes[0];
  const DiskId disk = node.server->disks[0];
  rig.await([&] { return node.server->server->journal(disk)->is_in_use(); });
  const std::string path = cluster.journal_of(node, disk);
  const auto first_superblock = [&] {
    const Buffer first = Buffer::allocate(4096);
    cluster.world.disks().peek(node.server->paths[0], 0, first.mutable_bytes());
    return disk::decode_superblock(first.bytes()).value();
  };
  const auto log_pages_in_clear = [&] {
    const Buffer all = Buffer::allocate(cluster.setup.journal_bytes);
    cluster.world.disks().peek(path, 0, all.mutable_bytes());
    const disk::Superblock superblock = first_superblock();
    size_t found = 0;
    for (size_t at = 0; at < all.size(); at += 4096)
      found += store::open_log_page(all.bytes().subspan(at, 4096), superblock).ok() ? 1 : 0;
    return found;
  };
  rig.await([&] { return log_pages_in_clear() > 0; });
  cluster.stop_work();
  REQUIRE_EQ(rig.set_key(keys_of_rescue().recovery_keys[0]), "");
  REQUIRE_EQ(rig.post("SpEncryptionSet", R"({"all":true})"), "");
  size_t until_the_end = 0;
  rig.await([&] {
    if (first_superblock().keys.converting != 0) until_the_end = log_pages_in_clear();
    return rig.count(&map::DiskEncryption::is_encrypted) == 3;
  });
  CHECK_GT(until_the_end, 0);
  rig.await([&] { return log_pages_in_clear() == 0; });
  rig.await([&] { return node.server->server->journal(disk)->is_in_use(); });
  rig.check_content();
}

TEST_CASE("disks are encrypted only with a recovery key and a secret, and not during a pause") {
  EncryptedCluster rig(1);
  CHECK_NE(rig.post("SpEncryptionSet", R"({"all":true})").find("no recovery key"),
           std::string::npos);
  CHECK_NE(rig.post("SpRecoveryKeySet", R"({"publicKey":")" + std::string(128, '0') + "\"}"), "");
  REQUIRE_EQ(rig.set_key(keys_of_rescue().recovery_keys[0]), "");
  CHECK_NE(rig.post("SpEncryptionSet", R"({"disks":[4000]})"), "");
  rig.keys->secrets.clear();
  const DiskId chosen = rig.cluster.nodes[1].server->disks[0];
  REQUIRE_EQ(rig.post("SpEncryptionSet", R"({"disks":[)" + std::to_string(chosen) + "]}"), "");
  rig.await([&] { return rig.count([](const auto& row) { return !row.problem.empty(); }) == 1; });
  REQUIRE_EQ(rig.post("SpEncryptionSet", R"({"paused":true})"), "");
  *rig.keys = keys_of_nodes();
  run(rig.cluster, 2s);
  CHECK_EQ(rig.count(&map::DiskEncryption::has_key), 0);
  REQUIRE_EQ(rig.post("SpEncryptionSet", R"({"paused":false})"), "");
  rig.await([&] { return map::encryption_of(*rig.cluster.newest_map(), chosen).is_encrypted(); });
  run(rig.cluster, 1s);
  CHECK_EQ(rig.count(&map::DiskEncryption::has_key), 1);
  rig.check_content();
}

TEST_CASE("encrypted disks follow new keys, and wait unharmed for a secret that is lost") {
  EncryptedCluster rig(1, true);
  Cluster& cluster = rig.cluster;
  const crypto::KeyPair& first = keys_of_rescue().recovery_keys[0];
  const crypto::KeyPair second(crypto::Key{std::byte{7}}), secret(crypto::Key{std::byte{8}});
  rig.await_all(&map::DiskEncryption::is_encrypted);
  CHECK_EQ(cluster.newest_map()->cluster.recovery_key, first.public_key().text());
  CHECK_NE(rig.set_key(second).find("another recovery key"), std::string::npos);
  rig.keys->secrets = {secret};
  rig.await_all([](const auto& row) { return row.problem.starts_with("it will be locked"); });
  for (const crypto::KeyPair& key : {second, first}) {
    REQUIRE_EQ(rig.set_key(key, R"(,"replace":true)"), "");
    rig.await_all([&](const auto& row) { return row.recovery_key == key.public_key().text(); });
  }

  for (auto& node : cluster.nodes) cluster.end_node(node, Cluster::Death::power);
  for (auto& node : cluster.nodes) cluster.start_node(node);
  run(cluster, 7s);
  for (const auto& [id, disk] : cluster.newest_map()->disks) {
    CHECK_FALSE(disk.up);
    CHECK_EQ(disk.failure, "");
  }
  rig.keys->secrets.push_back(keys_of_nodes().secrets[0]);
  rig.await_all([&](const auto& row) { return row.secret_id == to_hex(disk::secret_id(secret)); });
  rig.check_content();
}

}  // namespace
}  // namespace sp::sim

// Servers find disks of format 1.2, and raise them to 1.3 while a client waits and then works.
// All nodes lose power together, at each device operation of that. Without
// SP_CRASH_WHOLE=1 there is one seed, and the steps after the last superblock are sampled.
#include <doctest/doctest.h>

#include <algorithm>
#include <set>
#include <string>

#include "crash/fates.h"
#include "sim/cluster/stage.h"
#include "sim/workload/read_back.h"
#include "storage/disk/superblock.h"
#include "storage/store/owned_bits.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// The same seed takes the same steps. A step is an event in which a server or a beacon gives
// operations to its disk; they are in flight when the step ends.
class RaisedCluster {
 public:
  explicit RaisedCluster(uint64_t seed) : cluster_(seed, setup()) {
    install({.disk_minor_newest = 2});
    REQUIRE_EQ(cluster_.start(), "");
    run(cluster_, 50ms);
    save_tables_and_indexes();
    await([this] { return saved_count_ == cluster_.nodes.size(); });
    run(cluster_, 50ms);
    for (auto& node : cluster_.nodes) cluster_.end_server(node, Cluster::Death::process);
    run(cluster_, 50ms);
    REQUIRE_EQ(minors(), "22 22 22");
    install(Versions());
    for (auto& node : cluster_.nodes) cluster_.start_server(node);
    REQUIRE(cluster_.world.run_until([this] { return some_disk_is_open(); }, 10s));
  }

  // False: the raising is over. It includes the first capped rounds and their seals, the first
  // pages of owned bits, and the first saved index.
  bool step() {
    const uint64_t before = device_operations();
    const auto moved = [&] {
      if (!raised_ && serves_new_format()) {
        raised_ = true;
        saved_count_ = 0;
        cluster_.world.at(2 * store::lazy_delay, [this] {
          if (!power_lost_) save_tables_and_indexes();
        });
      }
      return device_operations() != before;
    };
    REQUIRE(cluster_.world.run_until(moved, 10s));
    return !raised_ || saved_count_ < cluster_.nodes.size();
  }
  bool is_raised() const { return raised_; }
  uint64_t client_operations() const { return cluster_.operations(); }

  void lose_power() {
    power_lost_ = true;
    for (auto& node : cluster_.nodes) cluster_.end_node(node, Cluster::Death::power);
  }

  // Of both superblocks of each disk, such as "33 3- 22". A dash is a broken superblock.
  std::string minors() {
    std::string text;
    for (const auto& node : cluster_.nodes) text += (text.empty() ? "" : " ") + minors_of(node);
    return text;
  }

  void check_recovery() {
    cluster_.stop_work();  // a new write would hide a lost one
    start_nodes();
    read_back({});
    await([this] { return serves_new_format(); });
    REQUIRE_EQ(minors(), "33 33 33");
    REQUIRE(store::has_owned_bits(superblock_at(cluster_.nodes[0], 0).value()));
    read_back({.wanted = [](BlockKey key) { return key.block % 4 == 0; }, .writes = true});
    read_back({});
    cluster_.world.run_for(2s);  // stores note their decisions lazily
    REQUIRE_EQ(cluster_.compare_copies(), "");
    REQUIRE_EQ(cluster_.check_disks(), "");
  }

 private:
  static ClusterSetup setup() {
    ClusterSetup setup = one_volume();
    setup.clients_on_storage = true;
    setup.client_nodes = setup.clients_per_node = 1;
    setup.sets = 4;
    setup.work.blocks = 24;
    setup.work.stride = 300;
    setup.work.length_max = 2;
    setup.work.reads = 0.2;
    setup.work.think_mean = 3ms;
    setup.keep_log = false;
    return setup;
  }

  static bool is_open(const Cluster::Node& node) {
    return node.server->server && node.server->server->store(node.server->disks[0]) != nullptr;
  }
  bool some_disk_is_open() const { return std::ranges::any_of(cluster_.nodes, is_open); }

  static store::Store& store_of(const Cluster::Node& node) {
    store::Store* const store = node.server->server->store(node.server->disks[0]);
    SP_ASSERT(store != nullptr);
    return *store;
  }

  void install(Versions versions) {
    for (auto& node : cluster_.nodes) node.server->versions = versions;
  }

  void await(const std::function<bool()>& reached) {
    for (const auto until = cluster_.world.now() + 30s; !reached(); cluster_.tend()) {
      REQUIRE_MESSAGE(cluster_.world.now() < until, cluster_.unsettled());
      run(cluster_, 5ms);
    }
  }

  void start_nodes() {
    for (auto& node : cluster_.nodes) cluster_.start_node(node);
    await([this] { return cluster_.unsettled().empty(); });
  }

  void save_tables_and_indexes() {
    for (const auto& node : cluster_.nodes) {
      store_of(node).checkpoint([this, &node](const Status& status) {
        CHECK(status.ok());
        store_of(node).save_index([this](const Status& saved) {
          CHECK(saved.ok());
          ++saved_count_;
        });
      });
    }
  }

  bool serves_new_format() const {
    return std::ranges::all_of(cluster_.nodes, [](const auto& node) {
      return is_open(node) && store_of(node).format_minor() == 3;
    });
  }

  uint64_t device_operations() {
    uint64_t count = 0;
    for (const auto& node : cluster_.nodes) {
      const beacon::Options beacon = cluster_.beacon_options(node);
      for (const std::string& path : {node.server->paths[0], beacon.log_path, beacon.snapshot_path})
        if (cluster_.world.disks().exists(path))
          count += cluster_.world.disks().operation_count(path);
    }
    return count;
  }

  Result<disk::Superblock> superblock_at(const Cluster::Node& node, uint64_t offset) {
    Buffer page = Buffer::zeroed(disk::superblock_bytes);
    cluster_.world.disks().peek(node.server->paths[0], offset, page.mutable_bytes());
    return disk::decode_superblock(page.bytes());
  }

  std::string minors_of(const Cluster::Node& node) {
    std::string text;
    for (const uint64_t offset :
         {uint64_t{0}, cluster_.setup.disk_bytes - disk::superblock_bytes}) {
      const auto superblock = superblock_at(node, offset);
      text += superblock.ok() ? std::to_string(superblock->minor) : "-";
    }
    return text;
  }

  void read_back(ReadBack::Options options) {
    ReadBack back(cluster_, std::move(options));
    await([&back] { return back.done(); });
    REQUIRE_EQ(back.failure(), "");
    REQUIRE(back.damaged().empty());
    REQUIRE_EQ(cluster_.history.check().value_or(""), "");
  }

  Cluster cluster_;
  size_t saved_count_ = 0;
  bool raised_ = false, power_lost_ = false;
};

// Each step until all superblocks are written, and each `stride`-th of the later steps.
std::vector<uint32_t> steps_of_raising(uint64_t seed, uint32_t stride) {
  RaisedCluster cluster(seed);
  const uint64_t before = cluster.client_operations();
  std::vector<uint32_t> steps;
  for (uint32_t step = 1; cluster.step(); ++step) {
    REQUIRE_LT(step, 5000);
    if (!cluster.is_raised() || step % stride == 0) steps.push_back(step);
  }
  REQUIRE_GT(cluster.client_operations(), before + 20);
  return steps;
}

TEST_CASE("a cluster that loses power while its disks are raised has what was acknowledged") {
  std::set<std::string> seen;
  size_t losses = 0;
  for (uint64_t seed = 1; seed <= (test::whole_run() ? 4 : 1); ++seed) {
    CAPTURE(seed);
    for (const uint32_t last : steps_of_raising(seed, test::whole_run() ? 1 : 7)) {
      CAPTURE(last);
      RaisedCluster cluster(seed);
      for (uint32_t step = 0; step < last; ++step) REQUIRE(cluster.step());
      cluster.lose_power();
      const std::string minors = cluster.minors();
      CAPTURE(minors);
      seen.insert(minors);
      ++losses;
      cluster.check_recovery();
    }
  }
  MESSAGE(losses, " losses of power left ", seen.size(), " combinations of superblocks");
  CHECK(seen.contains("22 22 22"));
  CHECK(seen.contains("33 33 33"));
  CHECK(std::ranges::any_of(seen, [](const auto& text) { return text.find("32") != text.npos; }));
}

}  // namespace
}  // namespace sp::sim

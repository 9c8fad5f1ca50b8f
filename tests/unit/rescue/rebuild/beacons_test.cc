// Beacons that have lost their logs, and go on with a state that was rebuilt.
#include "consensus/beacon/state_files.h"
#include "rescue/rebuild/rebuild.h"
#include "unit/consensus/beacon/cluster.h"

using namespace sp;
using namespace sp::test;
using Death = io::SimHost::Death;

namespace {

beacon::StatePaths paths_of(NodeId node) {
  return {"log" + std::to_string(node), "snapshot" + std::to_string(node)};
}

beacon::StateFiles read_files(Cluster& cluster, NodeId node) {
  std::optional<Result<beacon::StateFiles>> files;
  beacon::read_state_files(cluster.nodes.at(node)->host->host(), paths_of(node),
                           [&files](auto found) { files = std::move(found); });
  REQUIRE(cluster.run_until([&] { return files.has_value(); }, 10s));
  if (!files->ok()) FAIL(files->error().message());
  return std::move(*files).value();
}

// From the log of node 1 alone, which is replaced.
void rebuild_on_first(Cluster& cluster) {
  const beacon::StateFiles files = read_files(cluster, 1);
  rescue::Evidence evidence;
  rescue::Source& source = evidence.sources.emplace_back();
  source.cluster = files.identity.cluster;
  source.mark = mark_of(files.map);
  source.log = {1, files.identity.log_id, files.last_index, files.term, 0};
  evidence.state = files.map;
  auto plan = rescue::rebuild(std::move(evidence), {0, 77, 1});
  if (!plan.ok()) FAIL(plan.error().message());
  for (const std::string& path : {paths_of(1).log, paths_of(1).snapshot})
    if (cluster.world.disks().exists(path)) cluster.world.disks().remove(path);
  std::optional<Status> made;
  beacon::make_state_files(cluster.nodes.at(1)->host->host(), paths_of(1),
                           *plan->plan.evidence.state, {plan->plan.voter, plan->plan.term},
                           [&made](Status status) { made = std::move(status); });
  REQUIRE(cluster.run_until([&] { return made.has_value(); }, 10s));
  if (!made->ok()) FAIL(made->error().message());
}

void make_buckets(Cluster& cluster, Cluster::Service& mgmt, const std::string& name, int count) {
  for (int i = 0; i < count; ++i)
    REQUIRE(cluster.command(mgmt, map::CreateBucket{name + std::to_string(i)}).ok());
}

}  // namespace

TEST_CASE("a cluster goes on from the log of one beacon, and the others join it by themselves") {
  for (const uint32_t kept : {10u, 4096u}) {  // with a snapshot, and without
    CAPTURE(kept);
    Cluster cluster(3, kept);
    cluster.entries_kept = kept;
    cluster.form();
    auto& mgmt = cluster.add_management(1);
    make_buckets(cluster, mgmt, "old", 40);
    REQUIRE(cluster.run_until([&] { return cluster.level(); }, 5s));
    for (const NodeId node : {1, 2, 3}) cluster.kill(node, Death::power);
    for (const NodeId node : {2, 3})
      for (const std::string& path : {paths_of(node).log, paths_of(node).snapshot})
        cluster.world.disks().remove(path);
    cluster.nodes.at(1)->host->restart();
    rebuild_on_first(cluster);
    cluster.kill(1);
    for (const NodeId node : {1, 2, 3}) cluster.restart(node);
    REQUIRE(cluster.run_until(
        [&] { return cluster.leader() != 0 && cluster.level() && cluster.view(3).voters == 3; },
        30s));
    CHECK(cluster.map(3).buckets.size() == 40);
    CHECK(cluster.map(3).cluster.incarnation == 2);
    make_buckets(cluster, mgmt, "new", 3);  // its services go on, too
  }
}

TEST_CASE("a beacon that was away comes back with the log of the old life, and stops") {
  Cluster cluster(3, 6);
  cluster.form();
  for (const NodeId node : {1, 2, 3}) cluster.kill(node, Death::power);
  cluster.world.disks().remove(paths_of(2).log);
  cluster.nodes.at(1)->host->restart();
  rebuild_on_first(cluster);
  cluster.kill(1);
  for (const NodeId node : {1, 2}) cluster.restart(node);
  REQUIRE(cluster.run_until([&] { return cluster.leader() != 0; }, 10s));
  cluster.restart(3);
  REQUIRE(cluster.run_until([&] { return !cluster.nodes.at(3)->failure.empty(); }, 10s));
  CHECK(cluster.nodes.at(3)->failure.find("log3 of incarnation 1; move") != std::string::npos);
  CHECK(cluster.nodes.at(2)->failure.empty());
}

TEST_CASE("beacons that go on with logs of the old life stop, and say what to do") {
  Cluster cluster(3, 5);
  cluster.form();
  auto& mgmt = cluster.add_management(1);
  make_buckets(cluster, mgmt, "old", 3);
  for (const NodeId node : {1, 2, 3}) cluster.kill(node, Death::power);
  cluster.nodes.at(1)->host->restart();
  rebuild_on_first(cluster);
  // The other two could agree on everything by themselves.
  for (const NodeId node : {2, 3}) cluster.restart(node);
  REQUIRE(cluster.run_until([&] { return cluster.leader() > 1; }, 10s));
  cluster.kill(1);
  cluster.restart(1);
  REQUIRE(cluster.run_until(
      [&] {
        return !cluster.nodes.at(2)->failure.empty() && !cluster.nodes.at(3)->failure.empty();
      },
      10s));
  CHECK(cluster.nodes.at(1)->failure.empty());
  const std::string& why = cluster.nodes.at(2)->failure;
  CHECK_MESSAGE(
      why.find("incarnation 2, log2 of incarnation 1; move that file away") != std::string::npos,
      why);
  for (const NodeId node : {2, 3}) {
    cluster.kill(node);
    cluster.world.disks().remove(paths_of(node).log);
    cluster.nodes.at(node)->failure.clear();
    cluster.restart(node);
  }
  REQUIRE(cluster.run_until([&] { return cluster.level() && cluster.view(3).voters == 3; }, 30s));
}

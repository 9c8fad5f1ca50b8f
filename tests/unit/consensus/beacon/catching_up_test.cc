// How the services of a node get what they have missed while the node was cut off.
#include "cluster.h"

namespace sp::test {
namespace {

struct CutOffNode : Cluster {
  CutOffNode() : Cluster(3) {
    log_frames_bytes = 16u << 20;
    form();
    proposer = &add_management(1);
    watcher = &add_management(3);
  }
  void create_bucket() {
    REQUIRE(command(*proposer, map::CreateBucket{"b" + std::to_string(++buckets)}).ok());
  }
  void cut_off() {
    REQUIRE(run_until([&] { return watcher->member->map().buckets.size() == buckets; }, 10s));
    watcher->change_counts.clear();
    world.net().partition({ip_of(3)});
    REQUIRE(run_until([&] { return !map(1).nodes.at(3).up; }, 10s));
  }
  void come_back() {
    world.net().heal();
    REQUIRE(run_until([&] { return watcher->member->map().buckets.size() == buckets; }, 30s));
  }
  // The log of the leader still has this entry.
  bool has_entry(uint64_t index) const { return nodes.at(1)->beacon->term_at(index) != 0; }

  Service* proposer = nullptr;
  Service* watcher = nullptr;
  size_t buckets = 0;
};

TEST_CASE_FIXTURE(CutOffNode, "a node that misses a compaction of a full log needs no whole map") {
  // Each command takes a page, and the log is compacted at 1024 pages.
  while (buckets < 950) create_bucket();
  cut_off();
  REQUIRE(has_entry(1));
  while (buckets < 1050) create_bucket();
  REQUIRE(run_until([&] { return !has_entry(1); }, 10s));
  world.run_for(1s);
  come_back();
  CHECK_EQ(std::ranges::count(watcher->change_counts, 0), 0);
}

TEST_CASE_FIXTURE(CutOffNode, "the changes of many commands reach a service in small deltas") {
  cut_off();
  for (int round = 0; round < 8; ++round) {
    for (int i = 0; i < 100; ++i)
      proposer->member->command(map::CreateBucket{"b" + std::to_string(++buckets)},
                                [](const Result<uint64_t>& index) { CHECK(index.ok()); });
    create_bucket();
  }
  come_back();
  CHECK_EQ(std::ranges::max(watcher->change_counts), 512);
}

}  // namespace
}  // namespace sp::test

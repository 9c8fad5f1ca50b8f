// A cluster of beacons with disk sets, for tests.
#pragma once
#include "cluster.h"

namespace sp::test {

// Nodes with a server and a disk each, and a template whose first set is activated. With a
// witness, which has no server, one copy is enough.
struct Sets : Cluster {
  explicit Sets(uint64_t seed, NodeId node_count = 3, uint8_t copies = 3, uint32_t set_count = 4,
                NodeId witness = 0, Versions of_all = {})
      : Cluster(node_count, seed) {
    for (const auto& [id, node] : nodes) versions[id] = of_all;
    form();
    map::UpdatePlacementGroup group;
    group.name = "all";
    for (NodeId node = 1; node <= node_count; ++node) {
      if (node == witness) continue;
      add_service(ServiceKind::server, node);
      group.add.push_back(static_cast<DiskId>(10 * node + 1));
    }
    mgmt = &add_service(ServiceKind::mgmt, 1);
    REQUIRE(run_until(
        [&] { return all_leased() && mgmt->member->map().disks.size() == group.add.size(); }, 10s));
    REQUIRE(command(*mgmt, group).ok());
    map::PutTemplate put;
    put.row.name = "t";
    put.row.place_all = put.row.place_tail = put.row.place_head = "all";
    put.row.copies = copies;
    if (witness != 0) put.row.min_copies = 1;
    put.set_count = set_count;
    const auto made = command(*mgmt, put);
    if (!made.ok()) FAIL(made.error().message());
    set = mgmt->member->map().sets.begin()->first;
    REQUIRE(activate().ok());
  }
  bool all_leased() const {
    for (const auto& [id, s] : services) {
      if (!s->leased()) return false;
    }
    return true;
  }
  const map::DiskSet& row(NodeId at = 1) const { return map(at).sets.at(set); }
  Service& server_of(DiskId disk) {
    return *services.at({ServiceKind::server, static_cast<NodeId>(disk / 10), 1});
  }
  Service& primary() { return server_of(row().acting.front()); }
  Result<uint64_t> activate() { return command(primary(), map::SetActivated{set, row().epoch}); }
  // Activated at last, and never while `old` has a lease.
  void activate_beside(Service& next, const Service& old) {
    bool answered = false, overlap = false;
    next.member->command(map::SetActivated{set, row().epoch}, [&](Result<uint64_t> r) {
      answered = true;
      CHECK(r.ok());
    });
    const NodeId watched = leader();
    REQUIRE(run_until(
        [&] {
          overlap = overlap || (row(watched).activated && old.leased());
          return answered;
        },
        5s));
    CHECK_FALSE(overlap);
  }

  Service* mgmt = nullptr;
  SetId set;
};

}  // namespace sp::test

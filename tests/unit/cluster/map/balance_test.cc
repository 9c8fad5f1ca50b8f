#include "cluster/map/balance.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "planned_map.h"

namespace sp::map {
namespace {

using test::Random;

// Two templates that share some of the disks, volumes of very different sizes.
struct Filled {
  Map map;
  BalanceRequest request;

  explicit Filled(uint64_t seed) {
    Random random{seed};
    map.cluster.feature_level = level_of_balance;
    const auto nodes = static_cast<NodeId>(3 + random.below(5));
    std::set<DiskId> some;
    for (NodeId id = 1; id <= nodes; ++id) {
      std::vector<uint64_t> weights(1 + random.below(4));
      for (uint64_t& weight : weights) weight = 100 + random.below(100);
      test::add_node(map, id, weights, random.below(4) == 0 ? "rack" : "");
      for (size_t i = 0; i < weights.size(); ++i)
        if (i == 0 || random.below(2) == 0) some.insert(static_cast<DiskId>(64 * id + i));
    }
    const auto copies = static_cast<uint8_t>(1 + random.below(3));
    test::add_template(map, "all", test::all_disks(map), copies, 1, 256);
    test::add_template(map, "some", some, 2, 1, 64);
    // Together they hold up to four fifths of what there is.
    uint64_t capacity = 0;
    for (const auto& [id, disk] : map.disks) capacity += disk.capacity_bytes;
    const uint64_t share = capacity / 5 * random.below(5) / 4;
    for (const auto& [id, set] : map.sets) {
      const uint64_t even = share / (id.group == 1 ? 256 * copies : 64 * 2);
      request.sets[id] = even / 2 + random.below(even + 1);
    }
    for (const auto& [id, disk] : map.disks) request.disks[id] = {0, disk.capacity_bytes};
    for (const auto& [id, set] : map.sets)
      for (const DiskId disk : set.acting) request.disks[disk].used += request.sets[id];
  }

  void carry_out(const BalancePlan& plan) {
    for (const SetTarget& move : plan.sets) {
      for (const DiskId disk : move.before)
        request.disks.at(disk).used -= request.sets.at(move.set);
      for (const DiskId disk : move.after) request.disks.at(disk).used += request.sets.at(move.set);
      DiskSet& set = map.sets.at(move.set);
      CHECK(set.target == move.before);
      CHECK_EQ(check_target(map, map.groups.at(move.set.group), move.before, move.after), "");
      set.acting = set.base = set.target = move.after;
    }
  }

  uint64_t fullest() const {
    std::map<DiskId, uint64_t> used;
    for (const auto& [id, set] : map.sets)
      for (const DiskId disk : set.acting) used[disk] += request.sets.at(id);
    uint64_t most = 0;
    for (const auto& [id, bytes] : used)
      most = std::max(most, bytes * 1000 / map.disks.at(id).capacity_bytes);
    return most;
  }
};

size_t places_changed(const Map& before, const Map& after) {
  size_t count = 0;
  for (const auto& [id, set] : after.sets)
    for (const DiskId disk : set.target) {
      const auto& old = before.sets.at(id).target;
      count += std::find(old.begin(), old.end(), disk) == old.end() ? 1 : 0;
    }
  return count;
}

}  // namespace

TEST_CASE("a plan makes the fullest disk less full, and overfills none on the way") {
  size_t won = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    Filled cluster(seed);
    const BalancePlan plan = plan_balance(cluster.map, cluster.request);
    CHECK_EQ(plan.fullest_before, cluster.fullest());
    uint64_t bytes = 0;
    for (const auto& [disk, room] : room_needed(cluster.map, plan.sets, cluster.request.sets)) {
      const DiskFill& fill = cluster.request.disks.at(disk);
      CHECK(fill.used + room <= fill.capacity / 100 * 90);
      bytes += room;
    }
    CHECK_EQ(bytes, plan.bytes);
    cluster.carry_out(plan);
    CHECK_EQ(plan.fullest_after, cluster.fullest());
    CHECK(plan.fullest_after <= plan.fullest_before);
    won += plan.fullest_after + 50 < plan.fullest_before ? 1 : 0;
    // What it leaves is not worth another plan.
    const BalancePlan again = plan_balance(cluster.map, cluster.request);
    CHECK(again.fullest_after <= plan.fullest_after);
  }
  CHECK(won > 100);
}

TEST_CASE(
    "placement leaves balanced sets alone, and takes from them only what a new disk is to get") {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    Filled cluster(seed);
    cluster.carry_out(plan_balance(cluster.map, cluster.request));
    Map& map = cluster.map;
    // Copies that cannot be apart are placed anew each time.
    if (!place_group(map, 1).warning.empty() || !place_group(map, 2).warning.empty()) continue;
    Map before = map;
    for (const auto& [id, group] : map.groups) test::place_anew(map, id);
    CHECK_EQ(places_changed(before, map), 0);
    // One more disk of the same size as the others in a node of its own.
    const NodeId node = 40;
    test::add_node(map, node, {150});
    map.placement_groups.at("all").disks.insert(64 * node);
    before = map;
    test::place_anew(map, 1);
    size_t gained = 0;
    for (const auto& [id, set] : map.sets)
      gained += static_cast<size_t>(std::count(set.target.begin(), set.target.end(), 64 * node));
    CHECK(gained > 0);
    CHECK(places_changed(before, map) <= gained + gained / 4 + 2);
  }
}

TEST_CASE("many small sets move as few large ones do") {
  Map map;
  map.cluster.feature_level = level_of_balance;
  for (NodeId id = 1; id <= 4; ++id) test::add_node(map, id, {1, 1});
  test::add_template(map, "wide", test::all_disks(map), 3, 2, 1024);
  BalanceRequest request;
  for (const auto& [id, set] : map.sets) request.sets[id] = uint64_t{1} << 18;
  for (const auto& [id, disk] : map.disks) request.disks[id] = {0, disk.capacity_bytes};
  for (const auto& [id, set] : map.sets)
    for (const DiskId disk : set.acting) request.disks[disk].used += request.sets[id];
  request.disks[64].used += uint64_t{600} << 20;  // of others, which stay
  const BalancePlan plan = plan_balance(map, request);
  CHECK(plan.sets.size() > 100);
  CHECK(plan.fullest_after + 60 < plan.fullest_before);
}

TEST_CASE("only sets of the template that is named move") {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Filled cluster(seed);
    cluster.request.template_name = "some";
    for (const SetTarget& move : plan_balance(cluster.map, cluster.request).sets)
      CHECK_EQ(move.set.group, 2);
  }
}

TEST_CASE("moves that are stopped leave complete copies where they are") {
  Filled cluster(3);
  const BalancePlan plan = plan_balance(cluster.map, cluster.request);
  REQUIRE_FALSE(plan.sets.empty());
  for (size_t i = 0; i < plan.sets.size(); ++i) {  // every other one has arrived
    DiskSet& set = cluster.map.sets.at(plan.sets[i].set);
    set.target = plan.sets[i].after;
    if (i % 2 == 0) set.acting = set.base = set.target;
  }
  const auto stopped = stop_moves(cluster.map, 0);
  CHECK_EQ(stopped.size(), plan.sets.size() / 2);
  for (const SetTarget& set : stopped) CHECK(set.after == cluster.map.sets.at(set.set).acting);
}

}  // namespace sp::map

// The number of copies changes in service, and a cluster grows from one server.
#include "cluster/map/copy_count.h"
#include "cluster/map/fault_sets.h"
#include "platform/io/random.h"
#include "world.h"

namespace sp::state::test {

namespace {

struct Recounted : World {
  explicit Recounted(NodeId nodes, uint32_t set_count = 16) : World(nodes, set_count) {
    done(map::RaiseFeatureLevel{map::level_of_copy_changes});
    settle();
  }
  const map::Template& row() const { return map().templates.at("t"); }
  map::ChangeTemplate to(uint8_t copies, std::optional<uint8_t> min_copies = {}) const {
    return {row(), map::with_copies(map(), row(), copies, min_copies)};
  }
  // One step of its recovery. False: there is none.
  bool advance(uint16_t index) {
    const map::DiskSet now = set(index);
    if (!now.activated)
      done(map::SetActivated{now.id, now.epoch});
    else if (!now.recovering.empty())
      done(map::SetPromote{now.id, now.revision, now.recovering.front()});
    return !now.activated || !now.recovering.empty();
  }
  void settle(uint16_t first = 0) {
    for (uint16_t index = first; index < map().sets.size(); ++index)
      while (advance(index)) {
      }
  }
  void add_node(NodeId node) {
    const auto id = static_cast<DiskId>(10 * node);
    done(put_node(node));
    done(map::NodeUp{node});
    done(service_up(server(node), node, {disk(id, server(node)), disk(id + 1, server(node))}));
    done(map::UpdatePlacementGroup{.name = "ssd", .add = {id, static_cast<DiskId>(id + 1)}});
  }
  size_t copies_to_fill() const {
    size_t count = 0;
    for (const auto& [id, one] : map().sets) count += one.recovering.size();
    return count;
  }
  size_t least_nodes() const {
    size_t least = SIZE_MAX;
    for (const auto& [id, one] : map().sets) {
      std::set<NodeId> nodes;
      for (const DiskId held : one.target) nodes.insert(map().disks.at(held).server.node);
      least = std::min(least, nodes.size());
    }
    return least;
  }
};

}  // namespace

TEST_CASE("copies: min_copies rises only when the last added copy is complete") {
  Recounted world(4);
  world.done(world.to(1));
  world.settle();
  world.done(world.to(3));
  world.settle(1);
  CHECK((world.map().groups.at(1).min_copies == 1 && world.row().min_copies_next == 2));
  world.settle();
  CHECK((world.map().groups.at(1).min_copies == 2 && world.row().min_copies == 2));
  CHECK_FALSE(map::is_getting_copies(world.row()));
}

TEST_CASE("copies: min_copies does not rise while one node has two copies of a set") {
  Recounted world(2);
  world.done(world.to(2, 1));
  world.settle();
  world.done(world.to(3));
  world.settle();
  CHECK(world.row().min_copies == 1);
  SUBCASE("until a third node has one") { world.add_node(3); }
  SUBCASE("unless an administrator says so") { world.done(world.to(3, 2)); }
  world.settle();
  CHECK((world.row().min_copies == 2 && world.row().min_copies_next == 0));
}

TEST_CASE("copies: they become fewer only while none is missing, or to take back a rise") {
  Recounted world(3);
  world.done(map::NodeDown{3});
  world.refused(world.to(2, 1), Code::refused, "lacks a copy");
  world.done(map::NodeUp{3});
  world.done(service_up(server(3), 33, {disk(30, server(3)), disk(31, server(3))}));
  world.settle();
  world.done(world.to(2, 1));
  world.settle();
  world.done(world.to(3));
  world.settle(8);
  world.done(world.to(2));
  CHECK((world.row().min_copies == 1 && world.row().min_copies_next == 0));
  CHECK(world.copies_to_fill() <= 4);
}

TEST_CASE("copies: fewer need hardly any move, and more need only the new ones") {
  Recounted world(5, 256);
  world.done(world.to(2));
  CHECK(world.copies_to_fill() <= 10);
  world.settle();
  world.done(world.to(3));
  CHECK(world.copies_to_fill() <= 256 + 10);
}

TEST_CASE("copies: a hybrid template keeps its tail and its head") {
  Recounted world(4);
  world.done(map::UpdatePlacementGroup{.name = "tail", .add = {10, 11}});
  world.done(map::UpdatePlacementGroup{.name = "head", .add = {21, 31, 41}});
  map::Template hybrid = world.row();
  hybrid.place_tail = "tail";
  hybrid.place_head = "head";
  world.done(map::ChangeTemplate{world.row(), hybrid});
  for (const uint8_t copies : {uint8_t{2}, uint8_t{1}, uint8_t{2}, uint8_t{3}}) {
    world.settle();
    world.done(world.to(copies));
    CHECK_EQ(world.least_nodes(), copies);
    for (const auto& [id, set] : world.map().sets) {
      CHECK(set.acting.front() / 10 == 1);
      CHECK((copies == 1 || set.target.back() % 10 == 1));
    }
  }
}

TEST_CASE("copies: three become four in two rooms, and three again without many moves") {
  Recounted world(4, 64);
  for (NodeId node = 1; node <= 4; ++node) {
    map::PutNode put = put_node(node);
    put.node.room = node <= 2 ? "east" : "west";
    world.done(put);
  }
  world.done(world.to(4, 3));
  CHECK(world.copies_to_fill() <= 64 + 8);
  CHECK(world.row().min_copies == 2);
  world.settle();
  CHECK((world.least_nodes() == 4 && world.row().min_copies == 3));
  world.done(world.to(3, 2));
  CHECK(world.copies_to_fill() <= 4);
  world.settle();
  CHECK(world.least_nodes() == 3);
}

TEST_CASE("copies: after any changes and steps of recovery, no set lacks the copies for a write") {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    io::SeededRandom random(seed);
    Recounted world(static_cast<NodeId>(3 + seed % 3), 4);
    for (int step = 0; step < 200; ++step) {
      if (random.below(8) == 0)
        world.done(world.to(static_cast<uint8_t>(1 + random.below(3))));
      else
        world.advance(static_cast<uint16_t>(random.below(4)));
      for (const auto& [id, set] : world.map().sets)
        REQUIRE_GE(set.acting.size(), world.map().groups.at(1).min_copies);
    }
    world.settle();
    CHECK_EQ(world.least_nodes(), world.row().copies);
    CHECK_FALSE(map::is_getting_copies(world.row()));
  }
}

TEST_CASE("one server: the disks of one drive are one fault set, until a second node has disks") {
  Recounted world(1, 64);
  world.done(world.to(2, 1));
  std::vector<map::Disk> disks;
  for (const DiskId id : {DiskId{10}, DiskId{11}, DiskId{12}, DiskId{13}}) {
    disks.push_back(disk(id, server(1)));
    disks.back().serial = id < 12 ? "A" : "B";
  }
  world.done(service_up(server(1), 5, disks));
  CHECK(world.map().groups.at(1).warning.starts_with("too few drives"));
  world.done(map::UpdatePlacementGroup{.name = "ssd", .add = {12, 13}});
  CHECK_EQ(world.map().groups.at(1).warning, "");
  for (const auto& [id, set] : world.map().sets)
    CHECK((set.target[0] < 12) != (set.target[1] < 12));
  world.settle();
  world.done(put_node(2));
  world.done(map::NodeUp{2});
  world.done(service_up(server(2), 2, {disk(20, server(2))}));
  CHECK(world.map().groups.at(1).warning.starts_with("too few nodes"));
  CHECK_EQ(world.copies_to_fill(), 0);
  world.done(map::UpdatePlacementGroup{.name = "ssd", .add = {20}});
  CHECK_EQ(world.least_nodes(), 2);
}

TEST_CASE("one server: after a second has joined, no set keeps three copies on the first") {
  World world(1, 64);
  world.done(
      service_up(server(1), 5, {disk(10, server(1)), disk(11, server(1)), disk(12, server(1))}));
  world.done(map::UpdatePlacementGroup{.name = "ssd", .add = {12}});
  world.done(put_node(2));
  world.done(map::NodeUp{2});
  world.done(service_up(server(2), 2, {disk(20, server(2)), disk(21, server(2))}));
  world.done(map::UpdatePlacementGroup{.name = "ssd", .add = {20, 21}});
  const auto has_set_on_first = [&world] {
    return std::ranges::any_of(
        world.map().sets, [](const auto& set) { return std::ranges::max(set.second.target) < 20; });
  };
  world.done(map::RaiseFeatureLevel{map::level_of_small_clusters - 1});
  REQUIRE(has_set_on_first());
  world.done(map::RaiseFeatureLevel{map::level_of_small_clusters});
  CHECK_FALSE(has_set_on_first());
}

}  // namespace sp::state::test

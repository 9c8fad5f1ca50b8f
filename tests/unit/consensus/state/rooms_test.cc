// Two rooms: four copies, and what keeps two of them in each room.
#include "cluster/map/rooms.h"

#include <doctest/doctest.h>

#include "cluster/map/balance.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/group_placement.h"
#include "world.h"

namespace sp::state::test {
namespace {

map::PutNode in_room(NodeId node, const std::string& room) {
  map::PutNode command = put_node(node);
  command.node.room = room;
  return command;
}

map::PutTemplate template_of(uint8_t copies) {
  map::PutTemplate command = put_template("t", 0);
  command.create = false;
  command.row.copies = copies;
  return command;
}

// Odd nodes are in the east. Node N has the disks 10 N and 10 N + 1.
struct RoomWorld : World {
  explicit RoomWorld(NodeId nodes = 6) : World(nodes, 64) {
    done(map::RaiseFeatureLevel{map::level_of_rooms});
    for (NodeId node = 1; node <= nodes; ++node)
      done(in_room(node, node % 2 == 1 ? "east" : "west"));
  }
  size_t copies_in(const char* room, const std::vector<DiskId>& disks) const {
    return map::copies_in(map(), room, disks);
  }
  // No promotion takes a copy from a room that has none to spare.
  void finish_moves() {
    for (uint16_t index = 0; index < 64; ++index) {
      for (;;) {
        if (!set(index).activated) done(map::SetActivated{{1, index}, set(index).epoch});
        const map::DiskSet before = set(index);
        if (before.recovering.empty()) break;
        done(map::SetPromote{before.id, before.revision, before.recovering.back()});
        for (const char* room : {"east", "west"})
          REQUIRE_GE(copies_in(room, set(index).acting),
                     std::min<size_t>(copies_in(room, before.acting), 2));
      }
    }
  }
  void convert() {
    done(template_of(4));
    finish_moves();
  }
  void check_two_and_two() const {
    for (const auto& [id, set] : map().sets) {
      REQUIRE_EQ(copies_in("east", set.target), 2);
      REQUIRE_EQ(copies_in("west", set.target), 2);
      REQUIRE_FALSE(map::is_crowded(map(), set.target));
    }
  }
  std::vector<std::vector<DiskId>> targets_in(const std::string& room) const {
    std::vector<std::vector<DiskId>> all;
    for (const auto& [id, set] : map().sets)
      std::erase_if(all.emplace_back(set.target),
                    [&](DiskId disk) { return map::room_of_disk(map(), disk) != room; });
    return all;
  }
  void stop(NodeId node) { done(map::ServiceDown{server(node), node}); }
};

TEST_CASE("rooms: each gets two copies of a set, and each disk its share of copies and leads") {
  for (const NodeId nodes : {NodeId{4}, NodeId{8}}) {
    RoomWorld world(nodes);
    world.convert();
    world.check_two_and_two();
    CHECK_EQ(world.map().groups.at(1).warning, "");
    std::map<DiskId, int> copies, leads;
    for (const auto& [id, set] : world.map().sets) {
      CHECK(map::room_of_place(world.map(), set, 0) == (id.index % 2 == 0 ? "east" : "west"));
      for (const DiskId disk : set.target) ++copies[disk];
      ++leads[set.target.front()];
    }
    for (const auto& [id, disk] : world.map().disks) {
      CHECK_EQ(copies[id], 128 / nodes);
      CHECK_GE(leads[id], 1);
      CHECK_LE(leads[id], 64 / nodes);
    }
  }
}

TEST_CASE("rooms: four copies need the level, two rooms, and one placement group") {
  World old;
  old.done(map::RaiseFeatureLevel{map::level_of_rooms - 1});
  CHECK_FALSE(old.apply(in_room(1, "east")).status.ok());
  old.refused(template_of(4), Code::invalid, "need feature level 12");
  RoomWorld world(4);
  world.refused(template_of(5), Code::invalid, "4 in two rooms");
  world.refused(in_room(4, "a b"), Code::refused, "letters");
  world.done(in_room(4, "north"));
  world.refused(template_of(4), Code::refused, "exactly two rooms");
  world.done(in_room(4, ""));
  world.refused(template_of(4), Code::refused, "disk 40 is on node 4, which is in neither room");
  world.done(in_room(4, "west"));
  world.done(map::UpdatePlacementGroup{.name = "few", .add = {10, 20, 30}});
  map::PutTemplate other = template_of(4);
  other.row.place_tail = "few";
  world.refused(other, Code::refused, "--place-tail");
  other.row.place_all = "few";
  world.refused(other, Code::refused, "two disks of room west");
  world.done(map::UpdatePlacementGroup{.name = "few", .add = {40}});
  world.done(other);
  world.done(map::UpdatePlacementGroup{.name = "few", .add = {11}});
  world.refused(map::UpdatePlacementGroup{.name = "few", .remove = {40}}, Code::refused,
                "fewer than two disks in room west");
  world.done(map::UpdatePlacementGroup{.name = "few", .remove = {10}});
}

TEST_CASE("rooms: a node may move to the other one, but not to a third, nor take disks out") {
  RoomWorld world;
  world.convert();
  world.refused(in_room(5, "north"), Code::refused, "third room");
  world.refused(in_room(5, ""), Code::refused, "stays in room east");
  world.done(map::AddNode{in_room(7, "east").node});
  world.done(in_room(7, ""));
  world.done(in_room(5, "west"));
  world.check_two_and_two();
  world.finish_moves();
  world.done(map::AddHost{.host = 1024, .name = "h", .key = std::string(128, 'a'), .until_ms = 1});
  world.refused(map::SetHostRoom{1024, "north"}, Code::not_found, "no node is in room");
  world.done(map::SetHostRoom{1024, "west"});
  CHECK(map::room_of_node(world.map(), 1024) == "west");
}

TEST_CASE("rooms: no plan moves a copy to the other one") {
  RoomWorld world;
  world.convert();
  const std::vector<DiskId> before = world.set().target;
  const auto free_disk = [&](const std::string& room) {
    for (const auto& [id, disk] : world.map().disks) {
      std::vector<DiskId> all = before;
      all.push_back(id);
      if (map::room_of_disk(world.map(), id) == room && !map::is_crowded(world.map(), all))
        return id;
    }
    return DiskId{0};
  };
  std::vector<DiskId> after = before;
  after[0] = free_disk("west");
  world.refused(map::RetargetSets{{{{1, 0}, before, after}}}, Code::refused, "not in the room");
  map::BalanceRequest request;
  for (const auto& [id, disk] : world.map().disks)
    request.disks[id] = {.used = id == 10           ? 800'000U
                                 : id / 10 % 2 == 1 ? 600'000U
                                                    : 0U,
                         .capacity = 1'000'000};
  for (const auto& [id, set] : world.map().sets) request.sets[id] = 10'000;
  const map::BalancePlan plan = map::plan_balance(world.map(), request);
  REQUIRE_FALSE(plan.sets.empty());
  after[0] = free_disk("east");
  CHECK_EQ(map::check_target(world.map(), world.map().groups.at(1), before, after), "");
  world.done(map::RetargetSets{plan.sets});
  world.check_two_and_two();
}

TEST_CASE("rooms: one heals by itself while the other is lost, and takes none of its copies") {
  RoomWorld world;
  world.convert();
  for (const NodeId node : {NodeId{1}, NodeId{3}, NodeId{5}, NodeId{2}}) world.stop(node);
  const auto east = world.targets_in("east");
  const auto heal = [](std::vector<DiskId> disks) {
    return map::HealDisks{.disks = std::move(disks), .now_ms = 1, .group = 1};
  };
  world.refused(heal({10, 11, 30, 31, 50, 51}), Code::refused, "in room east are down");
  world.done(heal({20, 21}));
  world.check_two_and_two();
  CHECK(world.targets_in("east") == east);
  for (const auto& [id, set] : world.map().sets)
    for (const DiskId disk : set.target) CHECK_NE(disk / 10, 2);
  RoomWorld small(4);
  small.convert();
  small.stop(2);
  small.refused(heal({20, 21}), Code::refused, "too few other disks");
}

}  // namespace
}  // namespace sp::state::test

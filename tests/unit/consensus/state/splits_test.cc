// The commands that split disk sets, and the number of sets that a template is to have.
#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "cluster/map/striping.h"
#include "world.h"

namespace sp::state::test {
namespace {

void activate(World& world) {
  for (const auto& [id, row] : world.map().sets) {
    if (!row.activated) world.done(map::SetActivated{id, row.epoch});
  }
}

void add_node(World& world, NodeId node, DiskId count) {
  std::vector<map::Disk> disks;
  map::UpdatePlacementGroup update{"ssd", {}, {}, {}};
  for (DiskId i = 0; i < count; ++i) {
    update.add.push_back(static_cast<DiskId>(100 * node + i));
    disks.push_back(disk(update.add.back(), server(node)));
  }
  world.done(put_node(node));
  world.done(map::NodeUp{node});
  world.done(service_up(server(node), node, disks));
  world.done(update);
}

struct SplitWorld : World {
  explicit SplitWorld(uint32_t set_count = 8) : World(4, set_count) {
    done(map::RaiseFeatureLevel{map::level_of_splits});
    done(create_volume("v"));
    activate(*this);
  }
  const map::AllocationGroup& group() const { return map().groups.at(1); }
  map::SplitSets next(uint32_t count) const { return {1, group().set_count, count}; }
  uint32_t goal() const { return map::set_count_goal(map(), group()); }
  std::vector<SetId> sets_of_objects() const {
    std::vector<SetId> sets;
    for (uint32_t object = 0; object < 200; ++object)
      sets.push_back(map::set_of(map(), map().volumes.begin()->second, object));
    return sets;
  }
};

}  // namespace

TEST_CASE("a split gives half of a set's objects to a new set on the same disks, in a new epoch") {
  SplitWorld world;
  world.done(map::WantSets{1, 32});
  while (world.group().set_count < 32) {
    const map::Map before = world.map();
    const std::vector<SetId> were = world.sets_of_objects();
    const uint32_t next = map::next_to_split(world.group());
    const uint32_t whole = std::bit_floor(world.group().set_count);
    world.done(world.next(1));
    const map::DiskSet& parent = before.sets.at({1, static_cast<uint16_t>(next)});
    const SetId half{1, static_cast<uint16_t>(next + whole)};
    for (const SetId id : {parent.id, half}) {
      const map::DiskSet& row = world.map().sets.at(id);
      CHECK(row.base == parent.base);
      CHECK(row.epoch > parent.epoch);
      CHECK_FALSE(row.activated);
    }
    size_t moved = 0;
    const std::vector<SetId> are = world.sets_of_objects();
    for (uint32_t object = 0; object < were.size(); ++object) {
      const SetId by_store = set_at_span(were[object], object, span_of(world.map(), were[object]));
      CHECK(are[object] == by_store);
      moved += are[object] == half ? 1 : 0;
    }
    CHECK(moved >= were.size() / whole / 2);
    activate(world);
  }
  CHECK(world.group().first_set_count == 8);
}

TEST_CASE("a split that is late, too large or not wanted is refused") {
  SplitWorld world;
  world.refused(world.next(1), Code::stale, "not to get more");
  world.refused(map::WantSets{1, 24}, Code::invalid, "power of two");
  world.refused(map::WantSets{1, 4}, Code::refused, "never merged");
  world.refused(map::WantSets{1, 65536}, Code::refused, "at most 32768");
  world.refused(map::WantSets{1, 4096}, Code::refused, "more than 1024");
  world.refused(map::WantSets{2, 16}, Code::not_found, "does not exist");
  world.done(map::WantSets{1, 32});
  world.refused(world.next(9), Code::invalid, "one step");
  world.refused(map::SplitSets{1, 7, 1}, Code::stale, "has 8 disk sets");
  world.done(map::SetHealing{.splitting_off = true});
  world.refused(world.next(1), Code::stale, "not to get more");
  world.done(map::SetHealing{.splitting_off = false});
  world.done(world.next(8));
  world.refused(world.next(1), Code::transient, "takes no writes");
  activate(world);
  world.done(world.next(1));
  world.refused(map::WantSets{1, 16}, Code::refused, "at least 32");
  world.refused(map::SetCoding{1, 2}, Code::refused, "being split");
}

TEST_CASE("a template follows its disks, unless its number of sets was chosen") {
  SplitWorld world(64);
  world.done(put_template("chosen", 64));
  world.done(put_template("default", 0));
  const auto goal_of = [&world](GroupId id) {
    return map::set_count_goal(world.map(), world.map().groups.at(id));
  };
  CHECK(world.goal() == 64);  // 8 disks with 24 copies each
  add_node(world, 5, 1);
  CHECK(world.goal() == 128);
  add_node(world, 6, 31);
  CHECK(world.goal() == 512);
  CHECK(goal_of(2) == 64);
  CHECK(goal_of(3) == 512);
  world.done(map::WantSets{2, map::sets_by_disks});
  world.done(map::WantSets{3, 256});
  CHECK(goal_of(2) == 512);
  CHECK(goal_of(3) == 256);
  CHECK(SplitWorld(8).goal() == 8);
}

TEST_CASE("disks get equal shares after a time in which few nodes had most of them") {
  for (const bool splits : {false, true}) {
    World world(4, 128);
    world.done(map::RaiseFeatureLevel{map::level_of_splits});
    world.done(map::UpdatePlacementGroup{"ssd", {}, {}, {11, 21, 31, 41}});
    add_node(world, 5, 7);
    add_node(world, 6, 7);
    if (splits) {
      activate(world);
      world.done(map::SplitSets{1, 128, 128});
    }
    add_node(world, 7, 7);
    add_node(world, 8, 7);
    std::map<DiskId, size_t> copies;
    for (const auto& [id, set] : world.map().sets) {
      for (const DiskId disk : set.target) ++copies[disk];
    }
    for (const auto& [disk, count] : copies) CHECK(count <= world.map().sets.size() * 3 / 32 + 1);
  }
}

TEST_CASE("coded sets split only after their stripes have gone, one step at a time") {
  SplitWorld world;
  world.done(map::SetCoding{1, 2});
  activate(world);
  world.done(map::WantSets{1, 16});
  world.refused(world.next(3), Code::invalid, "one step");
  world.done(world.next(2));
  const VolumeId given_up = map::ending_of(world.map(), {1, 1});
  CHECK(given_up != 0);
  CHECK(map::ending_of(world.map(), {1, 2}) == 0);
  world.refused(world.next(2), Code::transient, "still have stripes");
  world.done(world.next(0));
  CHECK(map::ending_of(world.map(), {1, 1}) == 0);

  world.done(world.next(2));
  world.refused(map::SpliceLayers{{given_up}}, Code::stale, "none of these");
  world.done(map::SpliceLayers{{map::ending_of(world.map(), {1, 0})}});
  CHECK(map::ending_of(world.map(), {1, 0}) != 0);
  world.refused(world.next(4), Code::transient, "still have stripes");
  const map::Band before = world.map().bands.at({1, 0});
  world.done(world.next(2));
  CHECK(world.group().set_count == 10);
  CHECK(map::ending_of(world.map(), {1, 0}) == 0);
  CHECK(world.map().bands.at({1, 4}).columns == before.columns);
  CHECK(world.map().bands.at({1, 0}).revision > before.revision);

  world.done(world.next(2));
  world.done(map::SetCoding{1, 0});
  CHECK(world.map().codings.at(1).thawing == 0);
  world.refused(world.next(2), Code::transient, "being undone");
}

TEST_CASE("both halves of a set have lost what the set had lost") {
  SplitWorld world;
  map::Map map = world.map();
  map.losses[{1, 1}] = {{1, 1}, 5, 10, 1000};
  map::follow_splits(map, 1, {8, 19});
  CHECK(map.groups.at(1).set_count == 19);
  for (const auto& [id, row] : map.sets)
    CHECK((map::lost_objects(map, id, 1) != 0) == (id.index % 8 == 1));
}

}  // namespace sp::state::test

// Planned work: disks that are drained, sets that are balanced, nodes in maintenance.
#include <algorithm>

#include "cluster/map/balance.h"
#include "cluster/map/fault_sets.h"
#include "world.h"

using namespace sp;
using namespace sp::map;
using namespace sp::state::test;

namespace {

struct Planned : World {
  explicit Planned(NodeId nodes = 4) : World(nodes) {
    done(RaiseFeatureLevel{level_of_care});
    for (const auto& [id, set] : map().sets) done(SetActivated{id, set.epoch});
  }
  size_t targets(DiskId disk) const { return count(disk, &DiskSet::target); }
  size_t copies(DiskId disk) const { return count(disk, &DiskSet::acting); }
  // Lets this many copies that recover become complete.
  size_t recover(size_t most = SIZE_MAX) {
    size_t promoted = 0;
    const auto sets = map().sets;
    for (const auto& [id, row] : sets) {
      while (promoted < most && !set(id.index).recovering.empty()) {
        const DiskSet& now = set(id.index);
        if (!now.activated) done(SetActivated{id, now.epoch});
        done(SetPromote{id, now.revision, now.recovering.front()});
        ++promoted;
      }
      if (!set(id.index).activated) done(SetActivated{id, set(id.index).epoch});
    }
    return promoted;
  }
  void all_whole() const {
    for (const auto& [id, set] : map().sets) {
      CHECK_EQ(set.acting.size(), 3);
      CHECK_FALSE(is_crowded(map(), set.target));
    }
  }

 private:
  size_t count(DiskId disk, std::vector<DiskId> DiskSet::*list) const {
    size_t found = 0;
    for (const auto& [id, set] : map().sets)
      found += static_cast<size_t>(std::count((set.*list).begin(), (set.*list).end(), disk));
    return found;
  }
};

CareForDisk drain(DiskId disk, Drain how) {
  CareForDisk command;
  command.disk = disk;
  command.drain = how;
  return command;
}

}  // namespace

TEST_CASE("a copy leaves a drained disk only once another one is complete") {
  Planned world;
  const size_t held = world.copies(10);
  REQUIRE(held > 2);
  world.done(drain(10, Drain::on));
  CHECK_EQ(world.targets(10), 0);
  CHECK_EQ(world.copies(10), held);
  world.all_whole();
  CHECK_EQ(world.recover(1), 1);
  CHECK_EQ(world.copies(10), held - 1);
  world.recover();
  CHECK_EQ(world.copies(10), 0);
  world.all_whole();
}

TEST_CASE("two copies that move at once never share a fault set, whichever arrives first") {
  for (const size_t first : {0, 1}) {
    Planned world(3);
    world.done(RaiseFeatureLevel{level_of_healing});
    world.recover();
    const DiskSet before = world.set(0);
    std::vector<DiskId> after = before.target;
    for (const size_t place : {1, 2}) after[place] ^= 1;  // the other disk of that node
    world.done(RetargetSets{{{before.id, before.target, after}}});
    world.done(SetPromote{before.id, world.set(0).revision, after[1 + first]});
    CHECK_EQ(world.set(0).acting.size(), 3);
    CHECK_FALSE(is_crowded(world.map(), world.set(0).acting));
  }
}

TEST_CASE("what has not left a disk stays when draining is paused, and it gets nothing more") {
  Planned world;
  const size_t held = world.copies(10);
  world.done(drain(10, Drain::on));
  world.recover(2);
  world.done(drain(10, Drain::paused));
  CHECK_EQ(world.targets(10), held - 2);
  CHECK_EQ(world.recover(), 0);
  world.all_whole();
  // Others come and go.
  UpdatePlacementGroup leaves;
  leaves.name = "ssd";
  leaves.remove = {20};
  world.done(leaves);
  world.recover();
  CHECK_EQ(world.targets(10), held - 2);
  world.all_whole();
  const size_t left = world.targets(10);
  world.done(drain(10, Drain::on));
  CHECK(world.recover() >= left);  // some others make room for what comes
  CHECK_EQ(world.copies(10), 0);
}

TEST_CASE("a disk whose draining is cancelled keeps what it has, and gets its share again") {
  Planned world;
  const size_t held = world.copies(10);
  const auto before = world.map().sets;
  world.done(drain(10, Drain::on));
  world.done(drain(10, Drain::off));
  CHECK(world.map().disk_care.empty());
  for (const auto& [id, set] : before) {  // another one of them may lead
    const auto& now = world.set(id.index).acting;
    CHECK(std::is_permutation(now.begin(), now.end(), set.acting.begin(), set.acting.end()));
  }
  CHECK_EQ(world.recover(), 0);
  world.done(drain(10, Drain::on));
  world.recover();
  world.done(drain(10, Drain::off));
  world.recover();
  CHECK_EQ(world.copies(10), held);
  world.all_whole();
}

TEST_CASE("a disk is not drained when the others are on too few fault sets") {
  Planned world(3);
  UpdatePlacementGroup leaves;
  leaves.name = "ssd";
  leaves.remove = {11};
  world.done(leaves);
  world.recover();
  world.refused(drain(10, Drain::on), Code::refused, "would not be on different fault sets");
  world.refused(drain(10, Drain::paused), Code::refused, "is not being drained");
  world.done(drain(20, Drain::on));  // node 2 has another one
  world.recover();
  CHECK_EQ(world.copies(20), 0);
  world.all_whole();
}

TEST_CASE("sets get the disks of a plan, unless they have changed or the plan is wrong") {
  Planned world;
  const DiskSet set = world.set();
  std::vector<DiskId> after = set.target;
  const DiskId other = after[2] % 10 == 0 ? after[2] + 1 : after[2] - 1;  // in the same node
  after[2] = other;
  world.done(RetargetSets{{{set.id, set.target, after}}});
  CHECK(world.set().target == after);
  CHECK(world.set().acting == set.acting);
  world.refused(RetargetSets{{{set.id, set.target, after}}}, Code::stale, "read its row again");
  world.recover();
  CHECK(world.set().acting == after);
  std::vector<DiskId> crowded = after;
  crowded[1] = after[2] % 10 == 0 ? after[2] + 1 : after[2] - 1;
  world.refused(RetargetSets{{{set.id, after, crowded}}}, Code::refused, "in one fault set");
  crowded[1] = 99;
  world.refused(RetargetSets{{{set.id, after, crowded}}}, Code::refused, "is not known");
  // Placement lets it be.
  UpdatePlacementGroup same;
  same.name = "ssd";
  same.add = {10};
  world.done(same);
  CHECK(world.set().target == after);
}

TEST_CASE("one node is in maintenance at a time, by the time that the command says") {
  Planned world;
  world.done(BeginMaintenance{{1, "memory", 1'000'000, 2'000'000}});
  world.refused(BeginMaintenance{{2, "", 1'500'000, 3'000'000}}, Code::refused,
                "in maintenance already: 1");
  world.done(BeginMaintenance{{2, "", 1'500'000, 3'000'000}, 2});
  world.done(EndMaintenance{2});
  world.refused(EndMaintenance{2}, Code::not_found, "is not in maintenance");
  // That of node 1 is over, and it is back.
  world.done(BeginMaintenance{{3, "", 2'500'000, 3'000'000}});
  CHECK_EQ(world.map().maintenance.size(), 1);
}

TEST_CASE("a server whose disks have gone to another one of its node is missed by nobody") {
  Planned world;
  const ServiceId first = server(1), second{ServiceKind::server, 1, 2};
  const auto sets = world.map().sets;
  world.done(service_up(first, 50, {disk(10, first)}));
  world.done(service_up(second, 51, {disk(11, second)}));
  CHECK_EQ(world.map().disks.at(11).server, second);
  for (const auto& [id, set] : sets) CHECK(world.set(id.index).target == set.target);
  world.done(ServiceDown{second, 51});
  CHECK(world.map().services.contains(second));  // it has a disk still
  world.done(service_up(first, 52, {disk(10, first), disk(11, first)}));
  CHECK_FALSE(world.map().services.contains(second));
}

TEST_CASE("no copy is dropped when the disk that it was moving to is forgotten") {
  for (const NodeId nodes : {3, 5}) {
    CAPTURE(nodes);
    Planned world(nodes);
    world.done(RaiseFeatureLevel{level_of_healing});
    world.done(CareForDisk{.disk = 10, .drain = Drain::on});
    REQUIRE(std::ranges::any_of(world.map().sets, [](const auto& set) {
      return std::ranges::count(set.second.recovering, 11) != 0;
    }));
    // Disk 11 fails, and with it goes the only other place in that fault set.
    world.done(service_up(server(1), 1, {disk(10, server(1))}));
    world.recover();
    const auto before = world.map().sets;
    world.done(ForgetDisk{11});
    for (const auto& [id, set] : world.map().sets)
      CHECK_EQ(set.acting.size(), before.at(id).acting.size());
    world.recover();
    for (const auto& [id, set] : before)
      if (set.acting.size() == 3) CHECK_FALSE(is_crowded(world.map(), world.set(id.index).acting));
  }
}

TEST_CASE("copies stay where they are while their placement group has too few disks") {
  Planned world(3);
  world.done(RaiseFeatureLevel{level_of_healing});
  UpdatePlacementGroup change;
  SUBCASE("the template gets a new group") {
    change.name = "new";
    change.add = {10};
    world.done(change);
    PutTemplate update = put_template("t");
    update.create = false;
    update.row.place_all = "new";
    world.done(update);
    change.add = {20, 30};
  }
  SUBCASE("one of the disks that remain is drained") {
    world.done(CareForDisk{.disk = 31, .drain = Drain::on});
    world.recover();
    change.name = "ssd";
    change.remove = {11, 21, 30};
    world.done(change);
    change.add = {30};
    change.remove.clear();
  }
  world.recover();
  for (const auto& [id, set] : world.map().sets) CHECK_EQ(set.acting.size(), 3);
  if (change.name == "new") world.all_whole();
  CHECK_NE(world.map().groups.at(1).warning, "");
  world.done(change);
  world.recover();
  for (const DiskId disk : {10, 20, 30}) CHECK_EQ(world.copies(disk), world.map().sets.size());
}

TEST_CASE("a new disk under an old number is scrubbed, although the old one was paused") {
  Planned world;
  world.done(RaiseFeatureLevel{level_of_healing});
  world.done(CareForDisk{.disk = 10, .scrub_paused = true, .now_ms = 5});
  Disk other = disk(10, server(1));
  other.uuid = 77;
  world.done(ServiceDown{server(1), 1});
  world.done(service_up(server(1), 2, {other, disk(11, server(1))}));
  REQUIRE_EQ(world.map().disks.at(10).uuid, 77);
  CHECK_FALSE(world.map().disk_care.contains(10));
}

TEST_CASE("a template that lacks a disk moves to another group with the copies that it has") {
  Planned world(4);
  world.done(RaiseFeatureLevel{level_of_healing});
  world.done(UpdatePlacementGroup{.name = "old", .add = {10, 20}});
  world.done(UpdatePlacementGroup{.name = "new", .add = {30, 40}});
  PutTemplate row = put_template("short");
  row.row.place_all = "old";
  world.done(row);
  row.create = false;
  row.row.place_all = "new";
  world.done(row);
  for (const auto& [id, set] : world.map().sets)
    if (id.group == 2) CHECK_EQ(set.target.size(), 2);
}

// Disks that are taken out, tested, returned and retired (map/disk_care.h).
#include "cluster/map/disk_rules.h"
#include "cluster/map/suspension.h"
#include "consensus/state/apply.h"
#include "world.h"

using namespace sp;
using namespace sp::map;
using namespace sp::state::test;
using sp::state::times_out_max;

namespace {

constexpr DiskId id = 10;
constexpr int64_t hour_ms = 3600 * 1000;

TakeDiskOut out(const std::string& why, int64_t now_ms = 1) {
  TakeDiskOut command;
  command.disk = id;
  command.start_id = 1;
  command.why = why;
  command.now_ms = now_ms;
  return command;
}

void activate(World& world) {
  for (uint16_t i = 0; i < 16; ++i) {
    const DiskSet set = world.set(i);
    if (!set.activated) world.done(SetActivated{set.id, set.epoch});
  }
}

World healing_world() {
  World world;
  world.done(RaiseFeatureLevel{level_of_care});
  activate(world);
  return world;
}

void back(World& world) { world.done(DiskReturned{disk(id, server(1)), 1}); }

// All sets serve with all of their copies again.
void recover(World& world) {
  activate(world);
  for (uint16_t i = 0; i < 16; ++i)
    for (const DiskId disk : std::vector<DiskId>(world.set(i).recovering))
      world.done(SetPromote{world.set(i).id, world.set(i).revision, disk});
  activate(world);
}

}  // namespace

TEST_CASE("a disk that is taken out is down with the reason until its server returns it") {
  World world = healing_world();
  world.done(out("it answers nothing"));
  CHECK(!world.map().disks.at(id).up);
  CHECK_EQ(world.map().disks.at(id).failure, "it answers nothing");
  CHECK(world.map().disk_care.at(id).trial == Trial::out);
  // Registered again it stays out, by the same process and by another one.
  world.done(service_up(server(1), 1, {disk(10, server(1)), disk(11, server(1))}));
  CHECK(!world.map().disks.at(id).up);
  world.refused(out("again"), Code::refused, "out already");
  back(world);
  CHECK(world.map().disks.at(id).up);
  CHECK(world.map().disks.at(id).failure.empty());
  CHECK(world.map().disk_care.at(id).trial == Trial::none);
  CHECK_EQ(world.map().disk_care.at(id).times_out, 1u);
}

TEST_CASE("a disk on trial that is lost with the last copy of a set stays named as lost") {
  World world = healing_world();
  for (NodeId node = 2; node <= 4; ++node) {
    world.done(NodeDown{node});
    for (const int last : {0, 1}) world.apply(ForgetDisk{static_cast<DiskId>(node * 10 + last)});
  }
  TakeDiskOut dead = out("it is dead");
  dead.anyway = dead.retire = true;
  world.done(dead);
  auto blank = disk(id, server(1));
  blank.uuid = 5;
  world.done(service_up(server(1), 99, {blank, disk(11, server(1))}));
  CareForDisk retest;
  retest.disk = id;
  retest.test = true;
  world.apply(retest);
  CHECK(world.map().disks.at(id).failure.starts_with("lost: it held the only"));
}

TEST_CASE("no disk is taken out without which a set could not take writes") {
  World world = healing_world();
  // Another copy of one of its sets is away.
  DiskId other = 0;
  for (uint16_t i = 0; i < 16 && other == 0; ++i) {
    const auto& acting = world.set(i).acting;
    if (std::find(acting.begin(), acting.end(), id) == acting.end()) continue;
    for (const DiskId disk : acting)
      if (disk != id) other = disk;
  }
  REQUIRE(other != 0);
  world.done(DiskFailed{other, other / 10u, "worn"});
  world.refused(out("slow"), Code::refused, "too few copies");
  TakeDiskOut anyway = out("its store has failed");
  anyway.anyway = true;
  world.done(anyway);
  CHECK(!world.map().disks.at(id).up);
}

TEST_CASE("a disk that is taken out again and again within a day is retired, with the count") {
  World world = healing_world();
  for (uint32_t i = 0; i < times_out_max; ++i) {
    world.done(out("slow", 1 + i * hour_ms));
    CHECK(world.map().disk_care.at(id).trial == Trial::out);
    back(world);
    recover(world);
  }
  world.done(out("slow", 5 * hour_ms));
  CHECK(world.map().disk_care.at(id).trial == Trial::retired);
  CHECK_EQ(world.map().disks.at(id).failure, "slow; taken out 4 times within a day");
  world.refused(DiskReturned{disk(id, server(1)), 1}, Code::refused, "sp-disk retest 10");
  // Its server starts anew.
  world.done(service_up(server(1), 2, {disk(10, server(1)), disk(11, server(1))}));
  CHECK(!world.map().disks.at(id).up);
  CHECK(world.map().disks.at(11).up);
  CHECK(world.map().disk_care.at(id).trial == Trial::retired);
  CareForDisk retest;
  retest.disk = id;
  retest.test = true;
  world.done(retest);
  CHECK(world.map().disk_care.at(id).trial == Trial::out);
  world.done(DiskReturned{disk(id, server(1)), 2});
  CHECK(world.map().disks.at(id).up);
  retest.disk = 11;
  world.refused(retest, Code::refused, "is in use");
}

TEST_CASE("what a day ago has taken a disk out does not count any more") {
  World world = healing_world();
  for (uint32_t i = 0; i <= times_out_max; ++i) {
    world.done(out("slow", 1 + i * 9 * hour_ms));
    CHECK(world.map().disk_care.at(id).trial == Trial::out);
    back(world);
    recover(world);
  }
}

TEST_CASE("another disk under the id of a retired one is used, and counted anew") {
  World world = healing_world();
  TakeDiskOut ejected = out("ejected by an administrator");
  ejected.start_id = 0;
  ejected.retire = true;
  world.done(ejected);
  CHECK(world.map().disk_care.at(id).trial == Trial::retired);
  recover(world);
  Disk another = disk(id, server(1));
  another.uuid = 77;
  world.done(service_up(server(1), 2, {another, disk(11, server(1))}));
  CHECK(world.map().disks.at(id).up);
  CHECK(!world.map().disk_care.contains(id));
}

TEST_CASE("a suspension grows, never retires a disk, and spares a disk that is needed") {
  World world = healing_world();
  const auto suspend = [](DiskId disk, int64_t now_ms = 1) {
    return TakeDiskOut{.disk = disk, .why = "slow", .now_ms = now_ms, .suspend = true};
  };
  world.refused(suspend(id), Code::refused, "needs feature level 10");
  world.done(RaiseFeatureLevel{level_of_suspension});
  for (const int minutes : {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 1024}) {
    world.done(suspend(id));
    CHECK_FALSE(world.map().disk_serves(id));
    CHECK_EQ(suspension_time(world.map().disk_care.at(id)).count(), minutes);
    world.refused(suspend(20), Code::refused, "of another fault set is suspended");
    back(world);
  }
  world.done(suspend(id, 25 * hour_ms));
  CHECK_EQ(world.map().disk_care.at(id).suspensions, 1);
  CHECK_EQ(dependent_on(world.map(), id), "");
  world.done(NodeDown{2});
  CHECK_NE(dependent_on(world.map(), id), "");
  back(world);
  world.refused(suspend(id), Code::refused, "needs it");
}

TEST_CASE("nobody is advised to format a disk while its data is on no disk that is up") {
  World world = healing_world();
  const std::string failure = "damaged" + std::string(advice_to_format) + "sp-disk-init";
  world.done(NodeDown{1});
  CHECK_EQ(with_safe_advice(world.map(), id, failure),
           "damaged. Format it while the other copies are online (see sp-status), and the cluster "
           "fills it from them: sp-disk-init");
  for (const NodeId node : {2, 3, 4}) world.done(NodeDown{node});
  CHECK(with_safe_advice(world.map(), id, failure).starts_with("damaged. Do not format it"));
}

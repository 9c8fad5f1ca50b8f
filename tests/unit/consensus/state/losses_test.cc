// Data that is given up, because every disk that had it is gone.
#include "cluster/map/lock.h"
#include "cluster/map/outdated_disks.h"
#include "world.h"

using namespace sp;
using namespace sp::map;
using namespace sp::state::test;

namespace {

constexpr int64_t now = 1'700'000'000'000;

// Takes all copies of set 0 down, the primary last, and forgets all but that.
DiskId lose_all_but_word(World& world) {
  const DiskSet before = world.set();
  world.done(SetActivated{before.id, before.epoch});
  std::vector<DiskId> dying(before.acting.rbegin(), before.acting.rend());
  for (const DiskId disk : dying) {
    const Disk& row = world.map().disks.at(disk);
    const uint64_t start = world.map().services.at(row.server).start_id;
    world.done(DiskFailed{disk, start, "dead"});
    const DiskSet& left = world.set();
    if (disk != dying.back()) {
      world.done(SetActivated{left.id, left.epoch});
      // Alone it is still complete: the others have missed nothing.
    }
  }
  for (const DiskId disk : dying)
    if (disk != dying.back()) world.done(ForgetDisk{disk});
  return dying.back();
}

World founded() {
  World world;
  world.done(RaiseFeatureLevel{level_of_losses});
  return world;
}

}  // namespace

TEST_CASE(
    "a set whose last complete copy is gone goes on, and old volumes have lost what it held") {
  World world = founded();
  world.done(create_volume("old"));
  const VolumeId old = world.map().find_volume("old")->id;
  const DiskId last = lose_all_but_word(world);
  const SetId id = world.set().id;
  REQUIRE_EQ(world.set().base, std::vector<DiskId>{last});
  world.refused(ForgetDisk{last}, Code::refused, "only complete copy");
  world.refused(AcceptLoss{world.set().recovering.front(), 0, now, 0}, Code::refused, "is up");
  const uint32_t epoch = world.set().epoch;
  world.done(AcceptLoss{last, 0, now, 0});
  CHECK(world.set().epoch > epoch);
  CHECK(world.set().base == world.set().acting);
  CHECK(std::find(world.set().base.begin(), world.set().base.end(), last) ==
        world.set().base.end());
  const Loss& loss = world.map().losses.at(id);
  CHECK_EQ(loss.epoch, world.set().epoch);
  CHECK_EQ(lost_objects(world.map(), id, old), UINT32_MAX);
  world.done(ForgetDisk{last});

  world.done(create_volume("new"));
  const VolumeId fresh = world.map().find_volume("new")->id;
  CHECK_EQ(lost_objects(world.map(), id, fresh), 0);
  CHECK(below_with_lost(world.map(), id.group, fresh).empty());
  CHECK_EQ(below_with_lost(world.map(), id.group, old), std::vector<VolumeId>{layer_of_lost});
}

TEST_CASE("no loss is accepted in a template that has a locked snapshot") {
  World world;
  world.done(RaiseFeatureLevel{level_of_locks});
  world.done(create_volume("v"));
  world.done(OpenCut{{{1, "point", {{lock_tag, Lock{0, 5}.text()}}}}});
  world.done(CloseCut{2, true});
  const AcceptLoss loss{lose_all_but_word(world), 0, now, 0};
  world.refused(loss, Code::refused, "'point' is part of a recovery point that is locked");
  world.done(UpdateVolume{.volume = 2, .tags = {{lock_tag, Lock{0, 5}.text()}}});
  world.done(loss);
}

TEST_CASE("a move to disks that lose data is cancelled, from feature level 9 on") {
  for (const uint32_t level : {level_of_losses, level_of_systems}) {
    World world;
    world.done(RaiseFeatureLevel{level});
    const GroupId losing = world.set().id.group;
    world.done(put_template("other", 8));
    world.done(CreateVolume{"v", limits::object_bytes, "other"});
    const VolumeId id = world.map().find_volume("v")->id;
    world.done(MoveVolume{id, world.map().groups.at(losing).template_name, 0, {}, now});
    world.done(AcceptLoss{lose_all_but_word(world), losing, now, 0});
    CHECK_EQ(world.map().moves.contains(id), level == level_of_losses);
  }
}

TEST_CASE("the copy of a cancelled move stays if the volume has lost data since its start") {
  for (const int64_t started_ms : {now - 1, now + 1}) {
    World world;
    world.done(RaiseFeatureLevel{level_of_systems});
    world.done(create_volume("v"));
    const Volume volume = *world.map().find_volume("v");
    world.done(put_template("other", 8));
    world.done(MoveVolume{volume.id, "other", 0, {}, started_ms});
    const VolumeId copy = world.map().moves.at(volume.id).copy;
    world.done(AcceptLoss{lose_all_but_word(world), volume.group, now, 0});
    world.done(CancelMove{volume.id});
    CHECK_EQ(is_snapshot(world.map(), copy), started_ms < now);
    CHECK_EQ(world.map().volumes.contains(copy), started_ms < now);
  }
}

TEST_CASE("what a volume gains after a loss was never lost") {
  World world = founded();
  world.done(create_volume("old"));
  const Volume volume = *world.map().find_volume("old");
  world.done(AcceptLoss{lose_all_but_word(world), 0, now, 0});
  const SetId id = world.set().id;
  UpdateVolume larger;
  larger.volume = volume.id;
  larger.size_bytes = 10 * uint64_t{limits::object_bytes};
  world.done(larger);
  CHECK_EQ(lost_objects(world.map(), id, volume.id), 1);
  larger.size_bytes = 20 * uint64_t{limits::object_bytes};
  world.done(larger);
  CHECK_EQ(lost_objects(world.map(), id, volume.id), 1);
}

TEST_CASE("of a copy that is kept only that one is complete") {
  World world = founded();
  const DiskId last = lose_all_but_word(world);
  REQUIRE(world.set().recovering.size() > 1);
  const DiskId keep = world.set().recovering.back();
  world.refused(AcceptLoss{last, 0, now, last}, Code::refused, "not up");
  world.done(AcceptLoss{last, 0, now, keep});
  CHECK_EQ(world.set().base, std::vector<DiskId>{keep});
  CHECK_FALSE(world.set().recovering.empty());
  CHECK_EQ(world.map().losses.at(world.set().id).kept, keep);
}

TEST_CASE("outdated copies are accepted only when no disk that is down may have a better one") {
  World world;
  world.done(RaiseFeatureLevel{level_of_outdated_disks});
  const DiskSet before = world.set();
  const auto start_of = [&](DiskId disk) { return world.map().server_of(disk)->start_id; };
  world.refused(NoteOutdated{before.base[0], start_of(before.base[0])}, Code::stale, "is up");
  for (const auto& [disk, row] : std::map(world.map().disks))
    world.done(DiskFailed{disk, start_of(disk), "damaged"});
  for (const DiskId disk : before.base) {
    world.refused(AcceptOutdated{now}, Code::refused, "bring them back");
    world.refused(NoteOutdated{disk, start_of(disk) + 1}, Code::stale, "earlier start");
    world.done(NoteOutdated{disk, start_of(disk)});
  }
  world.done(AcceptOutdated{now});
  const Loss& loss = world.map().losses.at(before.id);
  CHECK_EQ(world.set().base, std::vector<DiskId>{loss.kept});
  CHECK_EQ(loss.sources, before.base);
  CHECK_EQ(loss.epoch, world.set().epoch);
  CHECK_EQ(lost_objects(world.map(), before.id, 1), 0);
  world.refused(AcceptOutdated{now}, Code::refused, "no data waits");
  world.done(ForgetDisk{before.base[0]});
  CHECK_EQ(world.set().base, std::vector<DiskId>{before.base[1]});
  CHECK_EQ(world.map().losses.at(before.id).kept, before.base[1]);
}

TEST_CASE("the last copy with intact metadata is given up only with its loss accepted") {
  World world;
  world.done(RaiseFeatureLevel{level_of_outdated_disks});
  const std::vector<DiskId> base = world.set().base;
  const auto start_of = [&](DiskId disk) { return world.map().server_of(disk)->start_id; };
  for (const auto& [disk, row] : std::map(world.map().disks))
    world.done(DiskFailed{disk, start_of(disk), "damaged"});
  for (const DiskId disk : {base[0], base[1]}) world.done(NoteOutdated{disk, start_of(disk)});
  world.refused(ForgetDisk{base[2]}, Code::refused, "only intact copy");
  Disk another = world.map().disks.at(base[2]);
  ++another.uuid;
  world.refused(DiskReturned{another, start_of(base[2])}, Code::refused,
                "bring the right one back");
  world.done(AcceptLoss{base[2], 0, now, 0});
  world.done(ForgetDisk{base[2]});
  CHECK(world.map().losses.empty());
  CHECK(needs_acceptance(world.map(), world.set()));
  world.done(AcceptOutdated{now});
}

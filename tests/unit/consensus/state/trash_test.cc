// Volumes and snapshots that are deleted and can be had back (map/trash.h).
#include "cluster/map/field_codec.h"
#include "cluster/map/lineage.h"
#include "cluster/map/merges.h"
#include "unit/consensus/state/world.h"

namespace sp::state::test {

using namespace sp::map;

namespace {

struct Trash : World {
  Trash() {
    done(RaiseFeatureLevel{level_of_trash});
    done(create_volume("a"));
    a = id("a");
  }
  VolumeId id(const std::string& name) const {
    const Volume* const row = map().find_volume(name);
    return row == nullptr ? 0 : row->id;
  }
  VolumeId take(VolumeId volume, const std::string& name) {
    OpenCut open;
    open.items.push_back({volume, name, {}, 0});
    done(open);
    done(CloseCut{id(name), true});
    return id(name);
  }
  VolumeId clone(VolumeId snapshot, const std::string& name) {
    CloneVolume command;
    command.snapshot = snapshot;
    command.name = name;
    done(command);
    return id(name);
  }
  void trash(VolumeId volume, int64_t at_ms = 5) { done(TrashVolume{volume, at_ms, at_ms + 100}); }
  PurgeVolumes purge(std::initializer_list<VolumeId> volumes, bool for_good = true) const {
    PurgeVolumes command{.for_good = for_good, .deleted_ms = 7};
    for (const VolumeId volume : volumes) command.premise.volumes.push_back(seen_of(map(), volume));
    return command;
  }
  std::vector<VolumeId> chain(VolumeId volume) const {
    return chain_of(map(), layer_of(map(), volume));
  }
  VolumeId a = 0;
};

std::vector<std::byte> row_of(const Map& map, VolumeId volume) {
  std::vector<std::byte> bytes = to_change(map.volumes.at(volume)).row.value();
  if (const auto lineage = map.lineages.find(volume); lineage != map.lineages.end()) {
    const auto more = to_change(lineage->second).row.value();
    bytes.insert(bytes.end(), more.begin(), more.end());
  }
  return bytes;
}

}  // namespace

TEST_CASE("the trash needs feature level 8") {
  World world;
  world.done(RaiseFeatureLevel{level_of_trash - 1});
  world.done(create_volume("a"));
  world.refused(TrashVolume{1, 5, 105}, Code::refused, "feature level 8");
  world.refused(PurgeVolumes{{{seen_of(world.map(), 1)}, {}}}, Code::refused, "feature level 8");
  world.refused(RedateSnapshot{seen_of(world.map(), 1), 5}, Code::refused, "feature level 8");
  world.done(DeleteVolume{1});
}

TEST_CASE("to commands a deleted volume is not there, but its content stays") {
  Trash world;
  const VolumeId snapshot = world.take(world.a, "a@1");
  const Template t = world.map().templates.at("t");
  world.trash(world.a);
  world.trash(snapshot);
  CHECK_EQ(world.id("a"), 0);
  for (const VolumeId layer : world.chain(world.a)) {
    CHECK_FALSE(world.map().is_deleted(layer));
    CHECK_FALSE(world.map().is_deleted(layer | hole_bit));
  }
  OpenCut open;
  open.items.push_back({world.a, "a@2", {}, 0});
  CloneVolume clone;
  clone.snapshot = snapshot;
  clone.name = "c";
  for (const Command& command : std::vector<Command>{
           reassign(world.a, {1}), TrashVolume{world.a, 6, 106},
           UpdateVolume{.volume = world.a, .rename = "b"}, open, clone, FreezeVolume{world.a, 0, 7},
           UpdateSnapshot{snapshot, 9}, MoveVolume{.volume = world.a, .template_name = "t"},
           RevertVolume{world.a, snapshot}})
    world.refused(command, Code::not_found, "does not exist");
  Template limited = t;
  limited.limits.iops = 100;
  world.done(ChangeTemplate{t, limited});
  world.done(LimitVolumes{"t"});
  CHECK_EQ(world.map().volumes.at(world.a).limits.iops, 0);
  world.done(DeleteVolume{world.a});
  world.done(DeleteVolume{snapshot});
  CHECK(world.map().trash.empty());
  CHECK(world.map().layers.empty());
  CHECK(world.map().is_deleted(world.a));
  world.refused(RestoreVolume{world.a, ""}, Code::not_found, "can be restored");
}

TEST_CASE("a volume comes back as it was") {
  Trash world;
  UpdateVolume update{.volume = world.a};
  update.limits = Limits{.iops = 70, .guaranteed_iops = 7};
  update.tags["vm"] = "12";
  world.done(update);
  world.take(world.a, "a@1");
  const auto before = row_of(world.map(), world.a);
  const auto chain = world.chain(world.a);
  world.trash(world.a);
  world.done(RestoreVolume{world.a, ""});
  CHECK(row_of(world.map(), world.a) == before);
  CHECK_EQ(world.chain(world.a), chain);
  CHECK(world.map().trash.empty());
}

TEST_CASE("its name is free at once, and it can come back under another") {
  Trash world;
  world.trash(world.a);
  world.done(create_volume("a"));
  world.refused(RestoreVolume{world.a, ""}, Code::exists, "exists already");
  world.refused(RestoreVolume{world.a, "no/name"}, Code::invalid, "letters, digits");
  world.done(RestoreVolume{world.a, "a.old"});
  CHECK_EQ(world.id("a.old"), world.a);
}

TEST_CASE("nothing is put into the trash that could not be deleted") {
  Trash world;
  world.done(service_up({ServiceKind::client, 1, 1}, 1));
  world.done(reassign(world.a, {1}));
  world.refused(TrashVolume{world.a, 5, 105}, Code::refused, "is attached");
  world.done(reassign(world.a, {}, {1}, true));
  OpenCut open;
  open.items.push_back({world.a, "a@1", {}, 0});
  world.done(open);
  world.refused(TrashVolume{world.a, 5, 105}, Code::transient, "snapshot of it is being taken");
}

TEST_CASE("a deleted snapshot keeps what stands on it, and itself") {
  Trash world;
  const VolumeId first = world.take(world.a, "a@1"), second = world.take(world.a, "a@2");
  const VolumeId clone = world.clone(first, "c");
  const auto chain = world.chain(second);
  world.trash(first);
  world.trash(second);
  CHECK(merges_of(world.map()).empty());  // neither is a ghost
  world.trash(world.a);
  world.done(RestoreVolume{second, ""});
  CHECK_EQ(world.chain(second), chain);
  CHECK(is_snapshot(world.map(), second));
  CHECK_EQ(world.map().lineages.at(second).source, world.a);
  world.refused(RestoreVolume{first, "a@2"}, Code::exists, "exists already");
  world.done(RestoreVolume{first, ""});
  CHECK_EQ(world.chain(clone).back(), world.a);
}

TEST_CASE("a snapshot that went with its last volume comes back with it") {
  Trash world;
  const VolumeId golden = world.take(world.a, "golden"), own = world.take(world.a, "own");
  const VolumeId clone = world.clone(golden, "c");
  world.done(UpdateSnapshot{golden, with_last_child});
  world.done(UpdateSnapshot{own, with_last_child});
  world.done(TrashVolume{clone, 5, 105});
  world.done(TrashVolume{golden, 6, 0});
  world.done(TrashVolume{own, 6, 106});  // by somebody who meant it
  world.done(RestoreVolume{clone, ""});
  CHECK_EQ(world.id("golden"), golden);
  CHECK_EQ(world.id("own"), 0);
}

TEST_CASE("a bound snapshot stays in the trash if its volume comes back under its name") {
  Trash world;
  world.done(RaiseFeatureLevel{level_of_systems});
  const VolumeId golden = world.take(world.a, "golden");
  const VolumeId clone = world.clone(golden, "c");
  world.done(UpdateSnapshot{golden, with_last_child});
  world.done(TrashVolume{clone, 5, 105});
  world.done(TrashVolume{golden, 6, 0});
  world.done(RestoreVolume{clone, "golden"});
  CHECK(is_in_trash(world.map(), golden));
  CHECK_EQ(world.id("golden"), clone);
}

TEST_CASE("a bound snapshot without a name stays in the trash while a beacon may be older") {
  for (const uint32_t level : {level_of_systems - 1, level_of_systems}) {
    Trash world;
    if (world.map().cluster.feature_level < level) world.done(RaiseFeatureLevel{level});
    const VolumeId golden = world.a;
    world.done(FreezeVolume{golden});
    world.done(CloseCut{golden, true});
    const VolumeId clone = world.clone(golden, "c");
    world.done(UpdateVolume{.volume = golden, .rename = ""});
    world.done(UpdateSnapshot{golden, with_last_child});
    world.done(TrashVolume{clone, 5, 105});
    world.done(TrashVolume{golden, 6, 0});
    world.done(RestoreVolume{clone, ""});
    CHECK_EQ(is_in_trash(world.map(), golden), level < level_of_systems);
  }
}

TEST_CASE("what lies behind the end of a volume is still given back when it comes back") {
  Trash world;
  world.done(UpdateVolume{.volume = world.a, .size_bytes = 4096, .shrink_ok = true});
  const VolumeId trim = world.map().trims.at(world.a).id;
  world.trash(world.a);
  world.done(RestoreVolume{world.a, ""});
  CHECK_EQ(world.map().trims.at(world.a).id, trim);
  world.refused(UpdateVolume{.volume = world.a, .size_bytes = 8192}, Code::transient, "smaller");
}

TEST_CASE("the trash follows its template, and goes with it") {
  Trash world;
  world.take(world.a, "a@1");
  world.trash(world.a);
  const Template before = world.map().templates.at("t");
  Template renamed = before;
  renamed.name = "u";
  world.done(ChangeTemplate{before, renamed});
  CHECK_EQ(world.map().volumes.at(world.a).template_name, "u");
  world.refused(DeleteTemplate{"u"}, Code::refused, "'a@1'");
  world.trash(world.id("a@1"));
  world.done(DeleteTemplate{"u"});
  CHECK(world.map().trash.empty());
  CHECK(world.map().layers.empty());
}

TEST_CASE("of one volume so many deleted snapshots are kept, the newest ones") {
  constexpr size_t kept = 64;
  Trash world;
  world.done(create_volume("b"));
  const VolumeId other = world.take(world.id("b"), "b@1");
  world.trash(other, 1);
  const VolumeId first = world.take(world.a, "a@0");
  world.trash(first, 2);
  for (size_t i = 1; i <= kept; ++i)
    world.trash(world.take(world.a, "a@" + std::to_string(i)), 2 + static_cast<int64_t>(i));
  CHECK_EQ(world.map().trash.size(), kept + 1);
  CHECK_FALSE(is_in_trash(world.map(), first));
  CHECK(is_in_trash(world.map(), other));
}

TEST_CASE("a purge that comes late spares what was had back, or deleted anew") {
  Trash world;
  world.trash(world.a, 5);
  const PurgeVolumes late = world.purge({world.a});
  world.done(RestoreVolume{world.a, ""});
  world.refused(late, Code::stale, "was restored");
  world.trash(world.a, 6);
  world.refused(late, Code::stale, "was restored");
  world.refused(world.purge({world.a}, false), Code::not_found, "does not exist");
  const PurgeVolumes timely = world.purge({world.a});
  world.done(timely);
  world.refused(RestoreVolume{world.a, ""}, Code::not_found, "not among");
  world.refused(timely, Code::stale, "is gone");
}

TEST_CASE("a purge that comes late spares a snapshot that has changed in any way") {
  Trash world;
  const VolumeId snapshot = world.take(world.a, "s");
  world.done(UpdateSnapshot{snapshot, 100});
  for (const Command& change : std::vector<Command>{
           UpdateSnapshot{snapshot, 200}, UpdateSnapshot{snapshot, with_last_child},
           UpdateSnapshot{snapshot, 0}, UpdateVolume{.volume = snapshot, .rename = "t"},
           UpdateVolume{.volume = snapshot, .tags = {{"sp-hold", "audit"}}}}) {
    const PurgeVolumes late = world.purge({snapshot});
    world.done(change);
    world.refused(late, Code::stale, "meanwhile");
    world.refused(RedateSnapshot{late.premise.volumes[0], 300}, Code::stale, "meanwhile");
  }
  world.done(RedateSnapshot{seen_of(world.map(), snapshot), 300});
  CHECK_EQ(world.map().lineages.at(snapshot).delete_at_s, 300);
  const PurgeVolumes late = world.purge({snapshot});
  world.trash(snapshot);
  world.refused(late, Code::stale, "was deleted");
}

TEST_CASE("a purge that comes late spares a volume that was frozen") {
  Trash world;
  const PurgeVolumes late = world.purge({world.a});
  world.done(FreezeVolume{world.a});
  world.done(CloseCut{world.a, true});
  world.refused(late, Code::stale, "became a snapshot");
}

TEST_CASE("a purge that comes late spares a bound snapshot that has a volume again") {
  Trash world;
  const VolumeId golden = world.take(world.a, "golden");
  world.done(UpdateSnapshot{golden, with_last_child});
  world.done(DeleteVolume{world.a});
  const PurgeVolumes alone = world.purge({golden});
  const VolumeId clone = world.clone(golden, "c");
  world.refused(alone, Code::stale, "other users");
  world.trash(clone);
  world.refused(alone, Code::stale, "other users");
  const PurgeVolumes follows = world.purge({golden}, false);
  world.done(RestoreVolume{clone, ""});
  world.refused(follows, Code::stale, "other users");
  world.trash(clone);
  world.done(follows);
  world.done(RestoreVolume{clone, ""});
  CHECK_EQ(world.id("golden"), golden);
}

TEST_CASE("a purge takes all or none, under the policies that it was decided by") {
  Trash world;
  const VolumeId one = world.take(world.a, "one"), two = world.take(world.a, "two");
  world.refused(world.purge({}), Code::invalid, "at least one");
  PurgeVolumes both = world.purge({one, two});
  both.premise.buckets["policies"] = 0;
  world.done(CreateBucket{"policies"});
  world.done(SetBucket{"policies", std::nullopt, {{"keep", "more"}}});
  world.refused(both, Code::stale, "bucket 'policies'");
  both.premise.buckets["policies"] = 1;
  world.done(Reassign{{{.volume = two, .read_only = {1}}}});
  world.refused(both, Code::refused, "is attached");
  world.done(reassign(two, {}, {1}, true));
  world.done(both);
  CHECK_EQ(world.id("one") + world.id("two"), 0);
}

}  // namespace sp::state::test

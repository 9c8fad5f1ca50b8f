// Volumes that move to other disk sets: what the map says at each step, and whom it refuses.
#include "cluster/map/move.h"

#include "cluster/map/lineage.h"
#include "platform/base/client_id.h"
#include "unit/consensus/state/world.h"

namespace sp::state::test {

using namespace sp::map;

namespace {

constexpr ClientId client = client_of(1, 1), other_client = client_of(2, 1);

struct Moves : World {
  Moves() {
    done(RaiseFeatureLevel{level_of_moves});
    done(put_template("u", 8));
    done(create_volume("a"));
    done(create_volume("b"));
    a = id("a"), b = id("b");
    for (const NodeId node : {1, 2}) done(service_up({ServiceKind::client, node, 1}, 7));
    activate();
  }
  void activate() {
    std::vector<SetId> sets;
    for (const auto& [set, row] : map().sets)
      if (!row.activated) sets.push_back(set);
    for (const SetId set : sets) done(SetActivated{set, map().sets.at(set).epoch});
  }
  VolumeId id(const std::string& name) const {
    const Volume* const row = map().find_volume(name);
    return row == nullptr ? 0 : row->id;
  }
  VolumeId take(VolumeId volume, const std::string& name) {
    OpenCut open;
    open.items.push_back({volume, name, {}, 99});
    done(open);
    done(CloseCut{id(name), true});
    return id(name);
  }
  const Move& move(VolumeId volume) const { return map().moves.at(volume); }
  Move start(VolumeId volume, VolumeId parent = 0, Limits pace = {}) {
    done(MoveVolume{volume, "u", parent, pace, 5});
    return move(volume);
  }
  BeginPass begin(VolumeId volume, bool last) const { return {volume, move(volume).copy, last, 6}; }
  NotePass note(VolumeId volume, bool is_over, uint64_t position = 0) const {
    return {volume, move(volume).copy, move(volume).next, position, is_over};
  }
  VolumeId pass(VolumeId volume, bool last) {
    done(begin(volume, last));
    REQUIRE(move(volume).phase == MovePhase::settling);
    done(CloseCut{move(volume).cut, true});
    REQUIRE(move(volume).phase == (last ? MovePhase::held : MovePhase::copying));
    return move(volume).next;
  }
  void finish(VolumeId volume) {
    pass(volume, true);
    done(note(volume, true));
    done(CloseCut{move(volume).cut, true});
  }
  void check_layers() const {
    std::map<VolumeId, uint32_t> holders;
    for (const auto& [volume, row] : map().lineages) {
      CHECK_EQ(map().volumes.count(volume), 1);
      ++holders[row.layer];
    }
    for (const auto& [layer, row] : map().layers) CHECK_EQ(row.holders, holders[layer]);
  }
  VolumeId a = 0, b = 0;
};

}  // namespace

TEST_CASE("moves need feature level 6") {
  World world;
  world.done(RaiseFeatureLevel{5});
  world.done(create_volume("a"));
  world.refused(MoveVolume{world.map().find_volume("a")->id, "t", 0, {}, 0}, Code::refused,
                "feature level 6");
}

TEST_CASE("a volume that has moved is what its copy was, under its own name and id") {
  Moves world;
  const GroupId group = world.map().volumes.at(world.a).group;
  const Move move = world.start(world.a);
  const Volume copy = world.map().volumes.at(move.copy);
  CHECK_NE(copy.group, group);
  CHECK_EQ(copy.size_bytes, world.map().volumes.at(world.a).size_bytes);
  CHECK(copy.name.empty());
  const VolumeId first = world.pass(world.a, false);
  CHECK(is_snapshot(world.map(), first));
  CHECK_FALSE(in_open_cut(world.map(), world.a));
  world.done(world.note(world.a, false, 4096));
  CHECK_EQ(world.move(world.a).position, 4096);
  world.done(world.note(world.a, true));
  CHECK_EQ(world.move(world.a).snapshot, first);
  CHECK_EQ(world.move(world.a).position, 0);
  const VolumeId second = world.pass(world.a, true);
  CHECK(in_open_cut(world.map(), world.a));
  const VolumeId held_by = world.move(world.a).cut;
  world.done(world.note(world.a, true));
  CHECK(is_switched(world.map(), world.a));
  CHECK_NE(world.move(world.a).cut, held_by);
  const Volume& now = world.map().volumes.at(world.a);
  CHECK_EQ(now.name, "a");
  CHECK_EQ(now.template_name, "u");
  CHECK_EQ(now.group, copy.group);
  CHECK_EQ(now.root, copy.root);
  for (const VolumeId gone : {move.copy, first, second})
    CHECK_EQ(world.map().volumes.count(gone), 0);
  world.done(CloseCut{world.move(world.a).cut, true});
  CHECK(world.map().moves.empty());
  CHECK(world.map().cuts.empty());
  CHECK_FALSE(in_open_cut(world.map(), world.a));
  CHECK_EQ(writer_of(world.map(), layer_of(world.map(), world.a)), world.a);
  world.check_layers();
}

TEST_CASE("a move that is cancelled, or was never begun, leaves nothing behind") {
  Moves world;
  const size_t volumes = world.map().volumes.size();
  world.refused(CancelMove{world.a}, Code::not_found, "is not being moved");
  world.refused(CancelMove{77}, Code::not_found, "~7.b.2d");
  world.refused(MoveVolume{world.a, "none", 0, {}, 0}, Code::not_found, "none");
  world.refused(MoveVolume{77, "u", 0, {}, 0}, Code::not_found, "~7.b.2d");
  world.start(world.a);
  SUBCASE("before the first pass") {}
  SUBCASE("while a snapshot is being taken") { world.done(world.begin(world.a, false)); }
  SUBCASE("while it is copied") { world.pass(world.a, false); }
  SUBCASE("after a pass") {
    world.pass(world.a, false);
    world.done(world.note(world.a, true));
  }
  SUBCASE("while it is held") { world.pass(world.a, true); }
  world.done(CancelMove{world.a});
  CHECK(world.map().moves.empty());
  CHECK(world.map().cuts.empty());
  CHECK_EQ(world.map().volumes.size(), volumes);
  CHECK_FALSE(in_open_cut(world.map(), world.a));
  world.check_layers();
}

TEST_CASE("a volume that has switched cannot be called back, only moved again") {
  Moves world;
  world.start(world.a);
  world.pass(world.a, true);
  world.done(world.note(world.a, true));
  const VolumeId cut = world.move(world.a).cut;
  world.refused(CancelMove{world.a}, Code::refused, "has moved already");
  world.refused(CloseCut{cut, false}, Code::refused, "has moved already");
  world.done(CloseCut{cut, true});
  world.start(world.a);
}

TEST_CASE("a volume that was held too long is written to again, and the pass is one like others") {
  Moves world;
  const Limits pace{.bytes_per_second = 1 << 20};
  const Move move = world.start(world.a, 0, pace);
  CHECK(world.map().volumes.at(move.copy).limits == pace);
  const VolumeId snapshot = world.pass(world.a, true);
  CHECK(world.map().volumes.at(move.copy).limits == Limits{});
  const VolumeId cut = world.move(world.a).cut;
  world.refused(CloseCut{cut, true}, Code::stale, "held already");
  world.done(CloseCut{cut, false});
  CHECK(world.map().volumes.at(move.copy).limits == pace);
  CHECK_FALSE(in_open_cut(world.map(), world.a));
  CHECK_EQ(world.move(world.a).next, snapshot);
  const NotePass late = world.note(world.a, true);
  world.done(late);
  CHECK_EQ(world.move(world.a).snapshot, snapshot);
  CHECK(world.move(world.a).phase == MovePhase::copying);
  // What was said about it late does not end the next one.
  world.pass(world.a, true);
  world.refused(late, Code::stale, "look at the map");
  CHECK(world.move(world.a).phase == MovePhase::held);
}

TEST_CASE("a pass whose snapshot was not taken was never begun") {
  Moves world;
  world.start(world.a);
  const size_t volumes = world.map().volumes.size();
  world.done(world.begin(world.a, true));
  world.refused(world.note(world.a, true), Code::stale, "look at the map");
  world.done(CloseCut{world.move(world.a).cut, false});
  CHECK_EQ(world.map().volumes.size(), volumes);
  CHECK_EQ(world.move(world.a).next, 0);
  CHECK(world.move(world.a).phase == MovePhase::copying);
  CHECK_FALSE(in_open_cut(world.map(), world.a));
  world.finish(world.a);
}

TEST_CASE("a cancelled move keeps what it has copied if the volume cannot be read") {
  for (const bool has_copied : {false, true}) {
    Moves world;
    world.done(RaiseFeatureLevel{level_of_systems});
    const VolumeId copy = world.start(world.a).copy;
    world.pass(world.a, false);
    if (has_copied) world.done(world.note(world.a, false, limits::object_bytes));
    const DiskSet set = world.map().sets.at({world.map().volumes.at(world.a).group, 0});
    for (const DiskId disk : set.base) {
      const ServiceId server = world.map().disks.at(disk).server;
      world.done(DiskFailed{disk, world.map().services.at(server).start_id, "dead"});
    }
    world.done(CancelMove{world.a});
    CHECK_EQ(world.map().volumes.contains(copy), has_copied);
    CHECK_EQ(is_snapshot(world.map(), copy), has_copied);
  }
}

TEST_CASE("what a mover says of another move, or of a pass that is over, is stale") {
  Moves world;
  world.start(world.a);
  const BeginPass first = world.begin(world.a, false);
  world.refused(world.note(world.a, true), Code::stale, "look at the map");
  world.pass(world.a, false);
  const NotePass old = world.note(world.a, true);
  world.refused(first, Code::stale, "look at the map");
  world.done(old);
  world.refused(old, Code::stale, "look at the map");
  world.pass(world.a, false);
  world.refused(old, Code::stale, "look at the map");
  world.done(CancelMove{world.a});
  world.refused(first, Code::stale, "look at the map");
  world.start(world.a);
  world.refused(first, Code::stale, "look at the map");
}

TEST_CASE("writes are not held for a disk set that cannot decide") {
  Moves world;
  world.start(world.a);
  const auto lose = [&](GroupId group) {
    const DiskSet& set = world.map().sets.at({group, 0});
    const DiskId disk = set.acting.front();
    world.done(DiskFailed{disk, disk / 10u, "gone"});
  };
  SUBCASE("where the volume is") {
    lose(world.map().volumes.at(world.a).group);
    world.refused(world.begin(world.a, false), Code::transient, "too few copies");
  }
  SUBCASE("where it goes") {
    world.pass(world.a, true);
    lose(world.map().volumes.at(world.move(world.a).copy).group);
    world.refused(world.note(world.a, true), Code::transient, "too few copies");
    world.activate();
    world.done(world.note(world.a, true));
    CHECK(is_switched(world.map(), world.a));
  }
}

TEST_CASE("what is being moved, or needed for it, cannot be deleted, frozen or taken back") {
  Moves world;
  const VolumeId snapshot = world.take(world.a, "a@1");
  const Move move = world.start(world.a, snapshot);
  CHECK_EQ(world.map().volumes.at(move.copy).root, world.map().volumes.at(snapshot).root);
  CHECK_EQ(move.snapshot, snapshot);
  world.refused(DeleteVolume{world.a}, Code::refused, "being moved");
  world.refused(DeleteVolume{snapshot}, Code::refused, "needed as long as");
  world.refused(UpdateSnapshot{snapshot, 5}, Code::refused, "needed as long as");
  world.refused(DeleteVolume{move.copy}, Code::refused, "needed as long as");
  world.refused(RevertVolume{world.a, snapshot}, Code::refused, "being moved");
  world.refused(FreezeVolume{world.a, 0, 0}, Code::refused, "being moved");
  world.refused(MoveVolume{world.a, "u", 0, {}, 0}, Code::refused, "being moved");
  world.refused(MoveVolume{move.copy, "u", 0, {}, 0}, Code::refused, "needed as long as");
  world.refused(MoveVolume{snapshot, "u", 0, {}, 0}, Code::refused, "stays where it was taken");
  world.refused(MoveVolume{world.b, "u", snapshot, {}, 0}, Code::refused, "nothing in common");
  world.refused(reassign(move.copy, {client}), Code::refused, "attach that");
  world.done(reassign(move.copy, {client}, {}, true));
  world.finish(world.a);
  CHECK(world.map().attachments.empty());  // to the copy
  CHECK_EQ(world.id("a@1"), snapshot);     // it was there before the move
  CHECK_EQ(world.map().layers.at(layer_of(world.map(), world.a)).parent,
           layer_of(world.map(), snapshot));
  world.check_layers();
}

// The cut would outlive the copy, and nobody could read a map that names a volume that is gone.
TEST_CASE("no snapshot is taken of a copy") {
  Moves world;
  const VolumeId copy = world.start(world.a).copy;
  OpenCut open;
  open.items.push_back({copy, "c@1", {}, 0});
  world.refused(open, Code::refused, "take a snapshot of that");
  world.take(world.a, "a@1");
}

TEST_CASE("the copy has the size of the volume, also when that changes on the way") {
  Moves world;
  const VolumeId snapshot = world.take(world.a, "a@1");
  const VolumeId copy = world.start(world.a).copy;
  UpdateVolume update;
  update.volume = world.a;
  update.size_bytes = 5u << 20;
  world.done(update);
  CHECK_EQ(world.map().volumes.at(copy).size_bytes, 5u << 20);
  update.size_bytes = 4096;
  update.shrink_ok = true;
  world.refused(update, Code::refused, "being moved");
  world.finish(world.a);
  CHECK_EQ(world.map().volumes.at(world.a).size_bytes, 5u << 20);
  world.done(MoveVolume{world.b, "t", 0, {}, 0});
  world.done(CancelMove{world.b});
  const VolumeId other = world.take(world.b, "b@1");
  update.volume = world.b;
  world.done(update);
  world.refused(MoveVolume{world.b, "t", 0, {}, 0}, Code::transient, "given back");
  world.done(SpliceLayers{{world.map().trims.at(world.b).id}});
  world.refused(MoveVolume{world.b, "t", other, {}, 0}, Code::refused, "is smaller than");
  CHECK_NE(snapshot, 0);
}

TEST_CASE("a volume that several clients write to does not change its disks meanwhile") {
  Moves world;
  world.start(world.a);
  world.done(reassign(world.a, {client, other_client}));
  world.pass(world.a, false);
  world.done(world.note(world.a, true));
  world.refused(world.begin(world.a, true), Code::transient, "several clients");
  world.done(reassign(world.a, {}, {client, other_client}, true));
  world.done(world.begin(world.a, true));
  world.refused(reassign(world.a, {client, other_client}), Code::transient, "changing its disks");
}

TEST_CASE("the volumes of a template get its limits, whatever they had") {
  Moves world;
  const VolumeId snapshot = world.take(world.a, "a@1");
  world.start(world.a, 0, Limits{.iops = 3});
  PutTemplate put = put_template("t");
  put.row = world.map().templates.at("t");
  put.row.limits = {.iops = 500, .per_gib = true};
  put.create = false;
  put.name_before = "t";
  world.done(put);
  CHECK(world.map().volumes.at(world.b).limits == Limits{});
  world.done(LimitVolumes{"t"});
  CHECK(world.map().volumes.at(world.a).limits == put.row.limits);
  CHECK(world.map().volumes.at(world.b).limits == put.row.limits);
  CHECK(world.map().volumes.at(snapshot).limits == Limits{});
  CHECK_EQ(world.map().volumes.at(world.move(world.a).copy).limits.iops, 3);
  world.refused(LimitVolumes{"none"}, Code::not_found, "none");
}

}  // namespace sp::state::test

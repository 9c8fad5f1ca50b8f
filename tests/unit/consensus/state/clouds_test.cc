// What the drivers of clouds rely on: writers beside each other, detaching that may be declined,
// volumes without names, any snapshot to go back to.
#include "cluster/map/global_id.h"
#include "unit/consensus/state/world.h"

namespace sp::state::test {

using namespace sp::map;

namespace {

struct Clouds : World {
  explicit Clouds(uint32_t level = level_of_clouds) {
    done(RaiseFeatureLevel{level});
    done(put_template("u", 8));
    done(create_volume(""));
    volume = map().cluster.volume_last;
    std::vector<SetId> sets;
    for (const auto& [set, row] : map().sets) sets.push_back(set);
    for (const SetId set : sets) done(SetActivated{set, map().sets.at(set).epoch});
  }
  const Attachment& at(ClientId client) const { return map().attachments.at({volume, client}); }
  ReassignBeside writer(ClientId client) const { return {{{volume, {client}}}}; }
  void attach(ClientId client) {
    done(writer(client));
    done(AttachmentReady{volume, client, at(client).generation, "/dev/x"});
  }
  VolumeId snapshot(const std::string& name) {
    done(OpenCut{{{volume, name}}});
    const VolumeId id = map().find_volume(name)->id;
    done(CloseCut{id, true});
    return id;
  }
  VolumeId volume = 0;
};

}  // namespace

TEST_CASE("a writer comes beside another one, which notices nothing") {
  Clouds world;
  world.attach(1);
  const uint32_t generation = world.at(1).generation;
  world.refused(reassign(world.volume, {2}), Code::refused, "attached read-write at client 1");
  world.attach(2);
  CHECK_EQ(world.at(1).generation, generation);
  CHECK(world.at(1).state == AttachmentState::ready);

  SUBCASE("force takes it from those who are detached, and leaves the one who is named alone") {
    world.done(ReassignBeside{{{world.volume, {1}, {}, {}, true}}, {world.volume}});
    CHECK_EQ(world.map().attachments.size(), 1);
    CHECK_EQ(world.at(1).generation, generation);
    CHECK_EQ(world.at(1).device, "/dev/x");
    CHECK_FALSE(world.at(1).leaves());
  }
  SUBCASE("force without a detach takes it from all other writers") {
    world.done(ReassignBeside{{{world.volume, {3}}}, {world.volume}});
    CHECK_EQ(world.map().attachments.size(), 1);
    CHECK(world.at(3).rights == Rights::read_write);
  }
  Clouds older(level_of_clouds - 1);
  older.refused(older.writer(1), Code::refused, "needs feature level 8");
}

TEST_CASE("no second writer comes while a move holds the writes of the first") {
  Clouds world;
  world.attach(1);
  world.done(MoveVolume{world.volume, "u"});
  world.done(BeginPass{world.volume, world.map().moves.at(world.volume).copy, true});
  world.refused(world.writer(2), Code::transient, "changing its disks");
  world.done(world.writer(1));
  const VolumeId copy = world.map().moves.at(world.volume).copy;
  world.refused(ReassignBeside{{{copy, {2}}}, {copy}}, Code::refused, "is the copy");
}

TEST_CASE("an attachment that was offered to go goes, or stays as it was") {
  Clouds world;
  world.attach(1);
  const uint32_t generation = world.at(1).generation;
  const AttachmentKept kept{world.volume, 1, generation};
  const AttachmentGone gone{world.volume, 1, generation};
  world.refused(kept, Code::stale, "no choice");
  world.done(OfferDetach{{{world.volume, {}, {}, {1, 2}}}});
  // What the client said before it knew is no answer.
  world.refused(AttachmentReady{world.volume, 1, generation, "/dev/x"}, Code::stale, "detached");
  SUBCASE("closed") {
    world.done(gone);
    CHECK(world.map().attachments.empty());
  }
  SUBCASE("open") {
    world.done(kept);
    world.refused(gone, Code::stale, "is to stay");
    CHECK_EQ(world.at(1).generation, generation);
  }
  SUBCASE("a detach that waits cannot be declined") {
    world.done(reassign(world.volume, {}, {1}));
    world.refused(kept, Code::stale, "no choice");
  }
}

TEST_CASE("a volume without a name moves, is frozen, and is called by its global id") {
  Clouds world;
  const std::string id = global_id_text(world.map().cluster.id, world.volume);
  world.done(MoveVolume{world.volume, "u"});
  const VolumeId copy = world.map().moves.at(world.volume).copy;
  CHECK_EQ(world.map().volumes.at(copy).tags.at("copy-of"), id);
  world.done(CancelMove{world.volume});
  world.attach(1);
  world.refused(DeleteVolume{world.volume}, Code::refused, "volume ~" + id + " is attached");
  world.refused(reassign(world.volume, {2}), Code::refused, "volume ~" + id + " is attached");
  world.refused(DeleteVolume{40}, Code::not_found, "~7.b.18 does not exist");
  world.done(reassign(world.volume, {}, {1}, true));
  world.done(FreezeVolume{world.volume});
  world.done(create_volume("#marked"));
  world.done(MoveVolume{world.map().cluster.volume_last, "u"});

  world.done(create_volume("named"));
  world.done(UpdateVolume{.volume = world.map().cluster.volume_last, .rename = ""});
  world.done(create_volume("named"));

  // Logs that were written before are applied as they were.
  Clouds older(level_of_clouds - 1);
  older.refused(MoveVolume{older.volume, "u"}, Code::invalid, "copy-of");
  older.refused(FreezeVolume{older.volume}, Code::invalid, "is empty");
}

TEST_CASE("a volume goes back to any snapshot, and on to the template that it had") {
  Clouds world;
  const VolumeId snapshot = world.snapshot("s");
  world.done(create_volume("far", "u"));
  const VolumeId far = world.map().cluster.volume_last;
  world.refused(RevertVolume{far, snapshot}, Code::refused, "nothing in common");
  world.done(reassign(far, {1}));
  world.refused(RevertAcross{far, snapshot}, Code::refused, "detach it first");
  world.done(reassign(far, {}, {1}, true));
  for (int again = 0; again < 2; ++again) {
    world.done(RevertAcross{far, snapshot});
    CHECK_EQ(world.map().volumes.at(far).group, world.map().volumes.at(snapshot).group);
    CHECK_EQ(parent_of(world.map(), layer_of(world.map(), far)), layer_of(world.map(), snapshot));
    CHECK_EQ(world.map().volumes.at(world.map().moves.at(far).copy).template_name, "u");
    CHECK_EQ(world.map().volumes.size(), 4);
  }
  world.refused(RevertAcross{snapshot, snapshot}, Code::refused, "does not change");
}

TEST_CASE("limits may be fractions, and those of a snapshot may change") {
  const Limits limits{.iops = 1500, .per_gib = true, .iops_in_thousandths = true};
  CHECK_EQ(limits.for_size(uint64_t{100} << 30)[limit::iops], 150);
  Clouds world;
  const UpdateVolume update{.volume = world.snapshot("s"), .limits = limits};
  world.done(update);
  const auto read = decode_map(encode(world.map(), true));
  CHECK(read->volumes.at(update.volume).limits == limits);
  Clouds older(level_of_clouds - 1);
  older.refused(UpdateVolume{.volume = older.volume, .limits = limits}, Code::refused, "level 8");
}

}  // namespace sp::state::test

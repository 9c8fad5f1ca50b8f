// Moves between members, command by command: what a late or repeated command may not change.
#include "cluster/map/departure_rules.h"
#include "cluster/map/lock.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/system_rules.h"
#include "world.h"

namespace sp::state::test {
namespace {

constexpr ClusterId other_member = 8;
constexpr map::MoveId the_move = 5;
constexpr ClientId the_mover = 65;
constexpr uint64_t moved_bytes = 1u << 20;

struct MemberWorld : World {
  MemberWorld() : World(4, 1) {
    done(map::SetActivated{set().id, set().epoch});
    done(map::RaiseFeatureLevel{map::level_of_systems});
    done(map::ChangeSystem{map::checksum_of(map().system_members),
                           {{map().cluster.id, "a", 1, map::MemberState::active, 1, 1},
                            {other_member, "b", 2, map::MemberState::active, 2, 2}}});
  }
  const map::Departure& departure() const { return map().departures.at(the_move); }
  const map::Arrival& arrival() const { return map().arrivals.at(the_move); }

  map::HandOver hold() {
    done(map::BeginDeparturePass{the_move, 600, 0});
    done(map::CloseCut{departure().cut, true});
    return {the_move, departure().cut, {}, checksum_of(manifest_of(map(), departure(), {}))};
  }
  static map::BeginCopy begin_copy(VolumeId target, VolumeId since) {
    return {the_move, the_mover, {}, {{1, target, since, moved_bytes, "t"}}};
  }
  map::EndCopy end_copy(VolumeId target) const {
    return {the_move, {{1, target, map().attachments.begin()->second.generation, 0}}};
  }
};

map::Manifest manifest_with(VolumeId content) {
  return {{{.serial = 1,
            .family = 1,
            .content = content,
            .born_in = other_member,
            .born_as = 1,
            .moves = 1,
            .name = "v",
            .size_bytes = moved_bytes,
            .template_name = "t"}}};
}

TEST_CASE("a hand-over needs its hold and its manifest, and is final") {
  MemberWorld world;
  world.done(create_volume("v"));
  world.done(reassign(1, {1}));
  world.done(map::BeginDeparture{{.id = the_move, .to = other_member, .volumes = {1}}});

  const map::HandOver late = world.hold();
  world.done(map::CloseCut{late.hold, false});
  world.refused(late, Code::stale, "could not be held");
  world.done(map::EndDeparturePass{the_move, late.hold});
  map::HandOver decision = world.hold();
  world.refused(late, Code::stale, "could not be held");

  world.done(map::UpdateVolume{1, "renamed"});
  world.refused(decision, Code::stale, "has changed");
  decision.checksum = checksum_of(manifest_of(world.map(), world.departure(), {}));
  world.done(decision);
  CHECK(world.map().attachments.empty());
  CHECK_EQ(world.map().forwards.size(), 1);
  world.refused(map::CancelDeparture{the_move}, Code::refused, "has moved already");
  world.refused(reassign(1, {2}), Code::transient, "another member");

  world.done(map::EndDeparture{the_move, true});
  CHECK(world.map().volumes.empty());
}

TEST_CASE("no other member takes the content of a locked snapshot away") {
  MemberWorld world;
  world.done(map::RaiseFeatureLevel{map::level_of_locks});
  world.done(create_volume("v"));
  const map::OpenCut take{{{1,
                            "point",
                            {{map::lock_tag, map::Lock{0, 5}.text()},
                             {"vc-entity", "cvm:1"},
                             {"vc-volume", map::global_id_text(world.map(), 1)},
                             {"sp-hold", "law"}}}}};
  world.done(take);
  world.done(map::CloseCut{2, false});
  world.done(take);
  const VolumeId point = world.map().find_volume("point")->id;
  world.done(map::CloseCut{point, true});
  const VolumeId layer = map::layer_of(world.map(), point);
  world.refused(map::DeleteVolume{point}, Code::refused, "locked for 6m");
  world.refused(map::TrashVolume{point}, Code::refused, "locked");
  world.refused(map::UpdateSnapshot{point, 1}, Code::refused, "locked");
  world.refused(map::UpdateVolume{.volume = point, .tags = {{"vc-entity", ""}}}, Code::refused,
                "locked");
  world.refused(map::RetireOutdated{other_member, {{point, 1}}}, Code::refused, "locked");

  world.done(
      map::BeginDeparture{{.id = the_move, .to = other_member, .volumes = {1}, .entity = "cvm:1"}});
  map::HandOver decision = world.hold();
  decision.snapshots = {point};
  const map::Manifest manifest = manifest_of(world.map(), world.departure(), {point});
  CHECK_FALSE(manifest.rows.at(1).tags.contains(map::lock_tag));
  decision.checksum = checksum_of(manifest);
  world.done(decision);
  world.done(map::EndDeparture{the_move, true});

  REQUIRE_EQ(world.map().volumes.size(), 1);
  const map::Volume stand_in = world.map().volumes.begin()->second;
  CHECK_EQ(map::layer_of(world.map(), stand_in.id), layer);
  CHECK_EQ(stand_in.tags.at("vc-entity"), "cvm:1");
  CHECK_FALSE(stand_in.tags.contains("sp-hold"));
  CHECK(world.map().lineages.at(stand_in.id).delete_at_s > 0);
  world.done(map::CreateBucket{map::lock_bucket});
  world.done(map::SetBucket{map::lock_bucket, {}, {{map::lock_clock_key, "5"}}});
  world.refused(map::DeleteVolume{stand_in.id}, Code::refused, "locked for 1m");
  world.done(map::SetBucket{map::lock_bucket, {}, {{map::lock_clock_key, "6"}}});
  world.done(map::DeleteVolume{stand_in.id});
}

TEST_CASE("an earlier mover cannot change a copy that a later one has made") {
  MemberWorld world;
  world.done(map::ExpectArrival{the_move, other_member});
  world.done(MemberWorld::begin_copy(2, 0));
  const map::EndCopy fenced = world.end_copy(2);
  world.done(MemberWorld::begin_copy(2, 0));
  world.refused(fenced, Code::stale, "has taken the copy");
  world.done(world.end_copy(2));

  world.done(MemberWorld::begin_copy(3, 2));
  world.refused(map::Arrive{the_move, manifest_with(2)}, Code::not_found, "not complete");
  world.refused(map::Arrive{the_move, manifest_with(3)}, Code::not_found, "not complete");
  world.done(world.end_copy(3));
  CHECK(world.map().attachments.empty());
  world.refused(MemberWorld::begin_copy(2, 0), Code::stale, "newer already");
  world.refused(MemberWorld::begin_copy(3, 2), Code::stale, "newer already");

  world.done(map::Arrive{the_move, manifest_with(3), 900});
  CHECK_EQ(born_of(world.map(), world.map().find_volume("v")->id).cluster, other_member);
  CHECK_EQ(world.map().cluster.generation_last, 900);
}

TEST_CASE("volumes do not arrive while their copy cannot be read") {
  MemberWorld world;
  world.done(map::ExpectArrival{the_move, other_member});
  world.done(MemberWorld::begin_copy(2, 0));
  world.done(world.end_copy(2));
  for (const NodeId node : {1, 2, 3, 4}) world.done(map::NodeDown{node});
  world.refused(map::Arrive{the_move, manifest_with(2)}, Code::transient, "cannot be read");
  CHECK(world.arrival().phase == map::ArrivalPhase::expected);
}

TEST_CASE("what was copied for another snapshot is discarded") {
  MemberWorld world;
  world.done(map::ExpectArrival{the_move, other_member});
  world.done(MemberWorld::begin_copy(2, 0));
  const VolumeId half = world.arrival().copies.at(0);
  world.done(MemberWorld::begin_copy(3, 0));
  CHECK_FALSE(world.map().volumes.contains(half));
}

TEST_CASE("an arrival ends once, whichever of its two ends comes first") {
  MemberWorld world;
  world.done(map::ExpectArrival{the_move, other_member});
  world.done(MemberWorld::begin_copy(2, 0));
  world.done(world.end_copy(2));
  const map::Arrive arrive{the_move, manifest_with(2)};
  const map::EndArrival revoke{the_move, other_member};

  SUBCASE("it is revoked") {
    world.done(revoke);
    world.done(map::ExpectArrival{the_move, other_member});
    world.refused(arrive, Code::not_found, "not expected");
    CHECK(world.map().volumes.empty());
  }
  SUBCASE("it arrives") {
    world.done(arrive);
    world.done(revoke);
    CHECK(world.arrival().phase == map::ArrivalPhase::arrived);
    world.done(map::DeleteVolume{world.map().find_volume("v")->id});
    world.done(arrive);
    CHECK(world.map().volumes.empty());
  }
}

TEST_CASE("a late change of the directory removes no key") {
  MemberWorld world;
  const map::ChangeDirectory removal{.owner = other_member, .index = 10, .removed = {1}};
  world.done(map::ChangeDirectory{.owner = other_member, .index = 20, .added = {1}});
  world.refused(removal, Code::stale, "has changed");
  world.refused(map::ChangeDirectory{other_member, 1, 10, 0, {}, {1}}, Code::stale, "has changed");
  CHECK_EQ(world.map().directory.size(), 1);
}

TEST_CASE("an outdated volume is retired, also if a restored state takes it for moving") {
  MemberWorld world;
  world.done(create_volume("v"));
  world.done(reassign(1, {1}));
  world.done(map::RetireOutdated{other_member, {{1, 0}}});
  CHECK(world.map().volumes.contains(1));

  world.done(map::BeginDeparture{{.id = the_move, .to = other_member, .volumes = {1}}});
  world.done(map::RetireOutdated{other_member, {{1, 1}}});
  CHECK(world.map().attachments.empty());
  REQUIRE_EQ(world.map().volumes.size(), 1);
  const map::Volume& kept = world.map().volumes.begin()->second;
  CHECK(is_snapshot(world.map(), kept.id));
  CHECK_NE(kept.id, 1);
  CHECK_EQ(layer_of(world.map(), kept.id), 1);
  world.done(map::EndDeparture{the_move, true});
  CHECK_EQ(world.map().volumes.size(), 1);
}

TEST_CASE("a replica is not taken for a later snapshot that has the same id") {
  MemberWorld world;
  world.done(map::ExpectArrival{the_move, other_member});
  world.done(map::BeginCopy{the_move, the_mover, {}, {{9, 9, 0, moved_bytes, "t"}}});
  const uint32_t generation = world.map().attachments.begin()->second.generation;
  world.done(map::EndCopy{the_move, {{9, 9, generation, moved_bytes}}});
  world.done(map::CloseCut{world.map().cuts.begin()->first, true});
  map::MovedImage image{9, other_member, 9, "t", 1000};
  world.done(map::FindImages{the_move, {image}});
  CHECK_NE(find_image(world.map(), image), 0);
  image.created_ms = 2000;
  CHECK_EQ(find_image(world.map(), image), 0);
}

}  // namespace
}  // namespace sp::state::test

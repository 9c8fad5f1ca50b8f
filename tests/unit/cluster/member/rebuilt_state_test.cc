// Which services go on under a rebuilt state that lacks the last changes they have seen.
#include "cluster/member/rebuilt_state.h"

#include <doctest/doctest.h>

#include "cluster/map/rows.h"
#include "platform/base/client_id.h"

namespace sp::member {
namespace {

constexpr VolumeId attached_volume = 5;
constexpr uint64_t index_found = 500;

// A client writes a volume. The state was rebuilt from a copy three changes before its map.
struct AfterRebuild {
  explicit AfterRebuild(ClientId client = client_of(1, 1)) : key(attached_volume, client) {
    own.index = index_found + 3;
    own.cluster.incarnation = 1;
    own.cluster.volume_last = own.cluster.generation_last = 9;
    own.eras[1] = {1, 11, 0, 1, 0};
    own.eras[2] = {2, 22, 100, 1, 0};
    own.volumes[attached_volume] = {.id = attached_volume, .size_bytes = 1 << 20, .group = 1};
    own.attachments[key] = {.volume = attached_volume, .client = client, .generation = 7};
    own.sets[{1, 0}].activated = true;
    if (map::is_host(client)) own.client_hosts[client] = {};
    self = own.service_of(client);
    rebuilt = own;
    rebuilt.index = index_found + (1 << 20);
    rebuilt.cluster.incarnation = 2;
    rebuilt.cluster.volume_last = rebuilt.cluster.generation_last = 1000;
    rebuilt.eras[3] = {3, 33, index_found, 2, 0};
  }
  RebuiltState verdict() const { return judge_rebuilt_state(own, rebuilt, self); }

  map::AttachmentKey key;
  map::Map own, rebuilt;
  ServiceId self;
};

}  // namespace

TEST_CASE("a client follows a rebuilt state that lacks a few changes, and a server does not") {
  AfterRebuild after;
  SUBCASE("in the same era") {}
  SUBCASE("among them a new leader") { after.own.eras[3] = {3, 44, index_found + 1, 1, 0}; }
  CHECK(after.verdict() == RebuiltState::follow);
  after.self.kind = ServiceKind::server;
  CHECK(after.verdict() == RebuiltState::refuse);
}

TEST_CASE("a state is refused unless it was rebuilt from the recent past of the service") {
  AfterRebuild after;
  SUBCASE("restored from a backup") {
    after.rebuilt.cluster.incarnation = after.rebuilt.eras[3].incarnation = 1;
  }
  SUBCASE("of another cluster") { after.rebuilt.eras[2].id = 99; }
  SUBCASE("from long ago") { after.own.index = index_found + 1024; }
  SUBCASE("from a past that had ended") { after.own.eras[3] = {3, 44, index_found - 1, 1, 0}; }
  SUBCASE("without a generation") { after.own.cluster.generation_last = 1001; }
  SUBCASE("without a volume id") { after.own.cluster.volume_last = 1001; }
  CHECK(after.verdict() == RebuiltState::refuse);
}

TEST_CASE("a writer refuses a rebuilt state that does not know where its writes went") {
  for (const ClientId client : {client_of(1, 1), ClientId{map::host_number_first}}) {
    CAPTURE(client);
    const auto changes = {+[](map::Map& own) {
                            own.lineages[attached_volume] = {attached_volume, 8};
                          },
                          +[](map::Map& own) { own.volumes[attached_volume].size_bytes *= 2; },
                          +[](map::Map& own) { own.volumes[attached_volume].group = 2; },
                          +[](map::Map& own) { own.volumes[attached_volume].root = 8; }};
    for (const auto change : changes) {
      AfterRebuild after(client);
      change(after.own);
      CHECK(after.verdict() == RebuiltState::refuse);
      // The attachment ends then, so nothing goes on without the writes.
      after.rebuilt.attachments[after.key].generation = 6;
      CHECK(after.verdict() == RebuiltState::follow);
    }
  }
}

TEST_CASE("a writer follows what was changed after the rebuild, unless its volume is smaller") {
  AfterRebuild after;
  WritePlaces places;
  map::Map earlier = after.own;
  earlier.index = index_found;
  places.note(earlier, after.self);
  const auto verdict = [&] {
    places.note(after.own, after.self);
    return judge_rebuilt_state(after.own, after.rebuilt, after.self, places);
  };
  after.rebuilt.lineages[attached_volume] = {attached_volume, 1000};
  CHECK(verdict() == RebuiltState::follow);
  SUBCASE("the writer may have missed a shrinking and a growth") {
    after.rebuilt.volumes[attached_volume].size_bytes /= 2;
  }
  SUBCASE("the rebuild has lost a snapshot") {
    after.own.lineages[attached_volume] = {attached_volume, 8};
  }
  CHECK(verdict() == RebuiltState::refuse);
}

TEST_CASE("a writer follows a state that lacks a snapshot, if current disks have no later write") {
  AfterRebuild after;
  WritePlaces places;
  const auto verdict = [&] {
    return judge_rebuilt_state(after.own, after.rebuilt, after.self, places);
  };
  const auto lease_at = [&places](int seconds, uint64_t index) {
    places.note_lease(io::Instant() + std::chrono::seconds(seconds), index);
  };
  after.own.lineages[attached_volume] = {attached_volume, 8};
  after.rebuilt.eras[3].unwritten_from = 8;
  lease_at(10, index_found);
  lease_at(20, after.own.index);
  lease_at(21, after.own.index);
  CHECK(verdict() == RebuiltState::follow);
  SUBCASE("the disks are older than the failure") { lease_at(30, after.own.index); }
  SUBCASE("a disk was not read") { after.rebuilt.eras[3].unwritten_from = 0; }
  SUBCASE("the layer may have data") { after.rebuilt.eras[3].unwritten_from = 9; }
  SUBCASE("a growth is lost too") { after.own.volumes[attached_volume].size_bytes *= 2; }
  CHECK(verdict() == RebuiltState::refuse);
}

TEST_CASE("a client waits until a disk has accepted the rebuilt state") {
  AfterRebuild after;
  after.rebuilt.sets.begin()->second.activated = false;
  CHECK(after.verdict() == RebuiltState::wait);
  after.own.attachments.clear();
  CHECK(after.verdict() == RebuiltState::wait);
  after.self.kind = ServiceKind::mgmt;
  CHECK(after.verdict() == RebuiltState::follow);
}

TEST_CASE("a rebuilt state keeps its id under new leaders, and another rebuild has another") {
  AfterRebuild after;
  after.rebuilt.eras[4] = {4, 44, after.rebuilt.index, 2, 0};
  CHECK(id_of_incarnation(after.rebuilt) == 33);
  after.rebuilt.eras[3].id = 55;
  CHECK(id_of_incarnation(after.rebuilt) == 55);
}

}  // namespace sp::member

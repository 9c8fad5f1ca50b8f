// When the layer of a deleted snapshot is taken out of its chain: services say what they like here.
#include "cluster/map/merges.h"
#include "cluster.h"

using namespace sp;
using namespace sp::test;

namespace {

// Three servers with a disk each, a volume in four sets, and two snapshots of it that were deleted.
struct Merging : Cluster {
  explicit Merging(uint64_t seed) : Cluster(3, seed) {
    form();
    for (const NodeId node : {1, 2, 3})
      add_service(ServiceKind::server, node).report.settled_index = UINT64_MAX;
    mgmt = &add_service(ServiceKind::mgmt, 1);
    REQUIRE(run_until([&] { return all_leased() && now().disks.size() == 3; }, 10s));
    map::UpdatePlacementGroup group;
    group.name = "all";
    group.add = {11, 21, 31};
    agree(group);
    map::PutTemplate put;
    put.row.name = "t";
    put.row.place_all = put.row.place_tail = put.row.place_head = "all";
    put.set_count = 4;
    agree(put);
    activate();
    map::CreateVolume volume;
    volume.name = "v";
    volume.size_bytes = 1u << 20;
    volume.template_name = "t";
    agree(volume);
    for (const char* name : {"one", "two"}) {
      map::OpenCut cut;
      cut.items.push_back({now().find_volume("v")->id, name, {}, 0});
      agree(cut);
      REQUIRE(run_until([&] { return now().cuts.empty(); }, 5s));
      REQUIRE(now().find_volume(name) != nullptr);
    }
    for (const char* name : {"one", "two"}) agree(map::DeleteVolume{now().find_volume(name)->id});
    REQUIRE_EQ(map::merges_of(now()).size(), 1);
    layer = map::merges_of(now()).front().from;
  }
  const map::Map& now() const { return mgmt->member->map(); }
  bool all_leased() const {
    for (const auto& [id, s] : services)
      if (!s->leased()) return false;
    return true;
  }
  void agree(const map::Command& wanted) {
    const auto done = command(*mgmt, wanted);
    REQUIRE_EQ(done.ok() ? "" : done.error().message(), "");
  }
  Service& primary_of(SetId set) {
    const DiskId disk = now().sets.at(set).acting.front();
    return *services.at({ServiceKind::server, static_cast<NodeId>(disk / 10), 1});
  }
  void activate() {
    std::vector<SetId> sets;
    for (const auto& [id, row] : now().sets)
      if (!row.activated) sets.push_back(id);
    for (const SetId id : sets)
      REQUIRE(command(primary_of(id), map::SetActivated{id, now().sets.at(id).epoch}).ok());
    REQUIRE(run_until(
        [&] {
          return std::all_of(now().sets.begin(), now().sets.end(),
                             [](const auto& set) { return set.second.activated; });
        },
        5s));
  }
  // Under the map that it has now.
  void say_empty(Service& server) { server.report.merged = {server.member->map().index, {layer}}; }
  void all_say_empty(const Service* but = nullptr) {
    for (const auto& [id, s] : services)
      if (id.kind == ServiceKind::server && s.get() != but) say_empty(*s);
  }
  bool goes() {
    return run_until([&] { return now().layers.count(layer) == 0; }, 3s);
  }
  Service* mgmt = nullptr;
  VolumeId layer = 0;
};

}  // namespace

TEST_CASE("a layer goes once the primaries of all sets have said that it is empty") {
  Merging c(1);
  CHECK_FALSE(c.goes());
  Merging::Service& last = c.primary_of(c.now().sets.begin()->first);
  c.all_say_empty(&last);
  CHECK_FALSE(c.goes());
  c.say_empty(last);
  CHECK(c.goes());
  CHECK(map::merges_of(c.now()).empty());
}

TEST_CASE("what a primary said before a set changed hands does not count for the next one") {
  Merging c(2);
  const SetId set = c.now().sets.begin()->first;
  Merging::Service& old = c.primary_of(set);
  c.all_say_empty(&old);
  const map::DiskSet row = c.now().sets.at(set);
  const ServiceId next{ServiceKind::server, static_cast<NodeId>(row.acting[1] / 10), 1};
  REQUIRE(c.command(*c.services.at(next), map::SetEvict{set, row.epoch, row.acting.front()}).ok());
  // The old one says it under the map that does not have the set any more; the next one said it
  // when it did not lead it.
  REQUIRE(
      c.run_until([&] { return c.now().sets.at(set).acting.front() != row.acting.front(); }, 5s));
  c.activate();
  c.say_empty(old);
  CHECK_FALSE(c.goes());
  c.all_say_empty();
  CHECK(c.goes());
}

TEST_CASE("a layer goes under whoever leads the beacons") {
  Merging c(3);
  const NodeId leader = c.leader();
  c.kill(leader);
  REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != leader; }, 10s));
  c.restart(leader);
  REQUIRE(c.run_until([&] { return c.formed() && c.all_leased(); }, 20s));
  c.activate();
  CHECK_FALSE(c.goes());
  c.all_say_empty();
  CHECK(c.goes());
}

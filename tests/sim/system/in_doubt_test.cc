// A rebuilt source still lists a volume that has arrived in the destination.
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

TEST_CASE("a volume in doubt accepts no change that its owner would not get") {
  SystemRig rig(9, 2);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  SystemRig::ok(rig.move(0, disk.id, 1));
  rig.until([&] { return rig.row_in(1, disk.id) != nullptr; });
  rig.end_member(0);
  rig.goes_on(disk);
  rig.net.lost_steps = {"move"};
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9), "");
  rig.until([&] { return rig.active_service(0) != nullptr && rig.get(0, "Volume/disk").ok(); });
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);

  for (const auto& [call, json] :
       {std::pair{"VolumeSnapshot/disk", R"({"name":"late"})"},
        {"VolumeUpdate/disk", R"({"sizeAdd":4194304})"},
        {"VolumeCreate", R"({"name":"clone","baseOn":"disk"})"},
        {"VolumesReassign", R"([{"volume":"disk","detach":"all","force":true}])"}}) {
    const std::string path = std::string("MultiCluster/") + call;
    CAPTURE(path);
    CHECK_EQ(rig.ask(0, Management::post(path, json)).error, "tryAgain");
  }
  // Without force, the host would first be asked to give its device up.
  const ClientId client = rig.map(0).attachments.begin()->second.client;
  const VolumeId serial = rig.row_in(0, disk.id)->id;
  std::optional<Code> refusal;
  rig.active_service(0)->service->member().command(
      map::OfferDetach{{{.volume = serial, .detach = {client}}}},
      [&](const Result<uint64_t>& index) {
        refusal = index.ok() ? Code::io : index.error().code();
      });
  rig.until([&] { return refusal.has_value(); });
  CHECK(refusal == Code::transient);
  rig.net.lost_steps.clear();
  rig.until_at_rest();
  rig.goes_on(disk);
  rig.verify(disk);
}

TEST_CASE("the snapshots of a volume in doubt leave nothing in the source") {
  ClusterSetup setup = SystemRig::setup_of(3);
  setup.keep_deleted = std::chrono::hours(1);
  SystemRig rig(9, 2, setup);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk);
  SystemRig::ok(rig.move(0, disk.id, 1));
  rig.until([&] { return rig.row_in(1, disk.id) != nullptr; });
  rig.end_member(0);
  SUBCASE("the doubt lasts") { rig.net.lost_steps = {"move"}; }
  SUBCASE("the destination has deleted one") {
    rig.net.lost_steps = {"moved"};
    SystemRig::ok(rig.post(1, "SnapshotDelete/" + taken.id));
  }
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9), "");
  rig.until([&] { return rig.map(0).index != 0; });
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);
  rig.pass(std::chrono::seconds(5));
  rig.net.lost_steps.clear();
  rig.until_at_rest();
  CHECK(rig.map(0).volumes.empty());
}

}  // namespace
}  // namespace sp::sim

// A rebuilt source still lists a volume that has arrived in the destination.
#include "exporter.h"
#include "sim/fault/rebirth.h"

namespace sp::sim {
namespace {

// The disks of the source store nothing from the hand-over on, so their state lacks it.
void end_source_after_arrival(SystemRig& rig, size_t source, size_t to, const std::string& id) {
  const auto is_handed_over = [&] {
    return std::ranges::any_of(rig.map(source).departures,
                               [](const auto& row) { return !row.second.is_open(); });
  };
  const auto set_disks = [&](const io::SimDiskOptions& options) {
    for (const Cluster::Node& node : rig.member(source).nodes) {
      if (!node.server) continue;
      for (const std::string& path : node.server->paths)
        rig.world().disks().set_options(path, options);
    }
  };
  REQUIRE(rig.world().run_until(is_handed_over, std::chrono::minutes(1)));
  set_disks({.latency_base = std::chrono::minutes(1),
             .crash_keep = 0,
             .crash_tear = 0,
             .crash_garbage = 0});
  rig.until([&] { return rig.row_in(to, id) != nullptr; });
  rig.end_member(source);
  set_disks(rig.member(source).setup.world.disk);
}

TEST_CASE("a volume in doubt accepts no change that its owner would not get") {
  SystemRig rig(9, 2);
  TargetServices services(rig.member(0), {{map::Protocol::iscsi}, 3, 1});
  REQUIRE_EQ(services.set_up(), "");
  const auto disk = rig.use(1, rig.create(0, "disk"));
  rig.snapshot(0, disk, R"({"name":"expiring","deleteAfter":3600})");
  const std::string other_id = rig.create(0, "other");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/other", R"({"name":"staying"})"));
  SystemRig::ok(rig.move(0, disk.id, 1));
  end_source_after_arrival(rig, 0, 1, disk.id);
  rig.goes_on(disk);
  rig.net.lost_steps = {"move"};
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9), "");
  rig.until([&] { return rig.active_service(0) != nullptr && rig.get(0, "Volume/disk").ok(); });
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);

  for (const auto& [call, json] :
       {std::pair{"VolumeSnapshot/disk", R"({"name":"late"})"},
        {"VolumeUpdate/disk", R"({"sizeAdd":4194304})"},
        {"SnapshotUpdate/expiring", R"({"deleteAfter":0})"},
        {"SnapshotUpdate/expiring", R"({"rename":"kept"})"},
        {"SpTargetExport", R"({"volumes":["disk"],"allHosts":true,"force":true})"},
        {"VolumeCreate", R"({"name":"clone","baseOn":"disk"})"},
        {"VolumesReassign", R"([{"volume":"disk","detach":"all","force":true}])"}}) {
    const std::string path = std::string("MultiCluster/") + call;
    CAPTURE(path);
    CHECK_EQ(rig.ask(0, Management::post(path, json)).error, "tryAgain");
  }
  // Other changes do not wait behind these.
  rig.send(0, Management::post("VolumeUpdate/disk", R"({"sizeAdd":4194304})"));
  rig.pass(std::chrono::milliseconds(50));
  const auto other =
      rig.send(0, Management::post("SnapshotUpdate/staying", R"({"deleteAfter":60})"));
  CHECK(rig.within(std::chrono::seconds(1), [&] { return other->has_value(); }));
  SystemRig::ok(rig.await(other));
  // A change of another volume still waits for the end of its snapshot.
  rig.member(0).node(2).server->host->pause(std::chrono::milliseconds(400));
  const auto taken = rig.send(0, Management::post("VolumeSnapshot/other", "{}"));
  rig.until([&] { return map::in_open_cut(rig.map(0), rig.row_in(0, other_id)->id); });
  SystemRig::ok(
      rig.ask(0, Management::post("VolumeUpdate/other", R"({"size":4194304,"shrinkOk":true})")));
  SystemRig::ok(rig.await(taken));
  // Without force, the host would first be asked to give its device up.
  const VolumeId serial = rig.row_in(0, disk.id)->id;
  const ClientId client = rig.map(0).attachments.lower_bound({serial, 0})->second.client;
  for (const map::Command& command :
       {map::Command(map::OfferDetach{{{.volume = serial, .detach = {client}}}}),
        map::Command(map::SetVolumeTenant{.volume = serial})}) {
    std::optional<Code> refusal;
    rig.active_service(0)->service->member().command(command, [&](const Result<uint64_t>& index) {
      refusal = index.ok() ? Code::io : index.error().code();
    });
    rig.until([&] { return refusal.has_value(); });
    CHECK(refusal == Code::transient);
  }
  rig.net.lost_steps.clear();
  rig.until_at_rest();
  rig.goes_on(disk);
  rig.verify(disk);
}

TEST_CASE("a detach that waits for the end of a doubt does not call its volume missing") {
  SystemRig rig(9, 2);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  rig.verify(disk);
  SystemRig::ok(rig.move(0, disk.id, 1));
  end_source_after_arrival(rig, 0, 1, disk.id);
  rig.net.lost_steps = {"move"};
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9), "");
  rig.pass(std::chrono::seconds(5));
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);
  rig.net.lost_steps.clear();
  SystemRig::ok(
      rig.post(0, "MultiCluster/VolumesReassignWait", R"([{"volume":"disk","detach":"all"}])"));
  CHECK(rig.hosts[1].devices.empty());
}

TEST_CASE("the snapshots of a volume in doubt leave nothing in the source") {
  ClusterSetup setup = SystemRig::setup_of(3);
  setup.keep_deleted = std::chrono::hours(1);
  SystemRig rig(9, 2, setup);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk);
  SystemRig::ok(rig.move(0, disk.id, 1));
  end_source_after_arrival(rig, 0, 1, disk.id);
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

TEST_CASE("no new service answers the hosts of an export while its volume is in doubt") {
  std::vector<size_t> earlier_moves;
  bool has_arrived = true;
  SUBCASE("in the exporter") {}
  SUBCASE("in the exporter, to which it had come back") { earlier_moves = {1, 0}; }
  SUBCASE("in the exporter, where it stays") { has_arrived = false; }
  SUBCASE("in another member") { earlier_moves = {1}; }
  SystemRig rig(28, 3);
  Exporter exporter(rig, map::Protocol::iscsi);
  size_t source = 0;
  for (const size_t to : earlier_moves) {
    SystemRig::ok(rig.move(0, exporter.id, to));
    rig.until_moved(exporter.id, source = to);
  }
  rig.net.lost_steps = {"exports"};
  SystemRig::ok(rig.move(source, exporter.id, 2));
  if (has_arrived) {
    end_source_after_arrival(rig, source, 2, exporter.id);
  } else {
    rig.until([&] { return rig.is_in_phase(source, map::DeparturePhase::held); });
    rig.end_member(source);
  }
  rig.net.lost_steps = {"move"};
  REQUIRE_EQ(rebuild_stopped(rig.member(source), 28), "");
  rig.until(
      [&] { return rig.active_service(source) != nullptr && rig.get(source, "VolumesList").ok(); });
  if (source != 0) exporter.services.move(exporter.key, 0);
  rig.pass(std::chrono::seconds(4));  // the Exporter checks who answers
  REQUIRE(rig.map(source).departures.begin()->second.is_in_doubt);
  const auto unexport =
      Management::post("SpTargetUnexport", R"({"volumes":["exported"],"force":true})");
  if (source == 0) REQUIRE_EQ(rig.ask(0, unexport).error, "tryAgain");

  rig.net.lost_steps.clear();
  rig.until_moved(exporter.id, has_arrived ? 2 : source);
  exporter.goes_on();
  exporter.verify();
}

}  // namespace
}  // namespace sp::sim

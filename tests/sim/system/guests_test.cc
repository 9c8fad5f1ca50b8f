// Hosts that use volumes of other members.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a guest works while its own cluster is down, and only the owner fences it") {
  SystemRig rig(1, 2);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  CHECK_EQ(rig.hosts[1].at(disk.id).item.name, "disk");
  const api::Value row = rig.ok(rig.get(1, "MultiCluster/AttachmentsList")).elements().at(0);
  CHECK_EQ(row["client"].integer_or_zero(), rig.hosts[1].client);
  CHECK_EQ(row["clusterId"].text_or_empty(), api::location_id(rig.member(1).cluster_id));
  CHECK(rig.ok(rig.get(1, "AttachmentsList")).elements().empty());
  CHECK_EQ(rig.post(0, "SpSystemLeave/m1").error, "operationRefused");

  rig.ok(rig.post(1, fmt::format("SpNodeRotateKey/{}", rig.hosts[1].client)));
  rig.pass(8s);
  rig.end_member(1);
  rig.pass(15s);
  rig.goes_on(disk);

  CHECK_EQ(rig.reassign(0, disk.id, "rw", R"(,"onRemoteAttached":"fail")").error,
           "operationRefused");
  rig.ok(rig.reassign(0, disk.id, "rw", R"(,"onRemoteAttached":"detachForce")"));
  rig.until([&] { return rig.hosts[1].taken_away == 1; });
  rig.verify(SystemRig::Disk{disk.id, disk.book, 0});
}

TEST_CASE("the key of a guest is changed only in its own member") {
  SystemRig rig(2, 2, SystemRig::setup_of(1));
  rig.use(1, rig.create(0, "disk"));
  const std::string guest = std::to_string(rig.map(0).client_hosts.begin()->first);
  CHECK_EQ(rig.post(0, "SpHostRotateKey/" + guest).error, "operationRefused");
  CHECK_EQ(rig.post(0, "SpHostInvite/" + guest, R"({"publicKey":"x"})").error, "operationRefused");
}

TEST_CASE("an attach that is refused does not fence the guest") {
  SystemRig rig(2, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(1, rig.create(0, "disk"));
  const auto error_of = [&](ClientId client, const char* more) {
    const std::string request = fmt::format(
        R"([{{"volume":"disk","rw":[{}],"onRemoteAttached":"detachForce"}}{}])", client, more);
    return rig.post(0, "MultiCluster/VolumesReassignWait", request).error;
  };
  CHECK_NE(error_of(59, ""), "");
  CHECK_NE(error_of(rig.hosts[0].client, R"(,{"volume":"missing","detach":"all"})"), "");
  const std::string wrapped =
      fmt::format(R"({{"attachTimeout":"x","reassign":[{{"volume":"disk","rw":[{}],{}}}]}})",
                  rig.hosts[0].client, R"("onRemoteAttached":"detachForce")");
  for (const char* path : {"MultiCluster/VolumesReassign", "MultiCluster/VolumesReassignWait"})
    CHECK_NE(rig.post(0, path, wrapped).error, "");
  rig.pass(3s);
  REQUIRE_EQ(rig.hosts[1].taken_away, 0);
  rig.goes_on(disk);
}

TEST_CASE("a member cannot leave from the moment of an attachment to the moment of its end") {
  SystemRig rig(3, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(1, "disk");
  const auto outcome = [&](size_t asked, const char* leaver) {
    return rig.post(asked, fmt::format("SpSystemLeave/{}", leaver), R"({"dryRun":true})").error;
  };
  for (size_t asked = 0; asked < rig.size(); ++asked) {
    SystemRig::ok(rig.reassign(2, id, "rw"));
    CHECK_EQ(outcome(asked, "m1"), "operationRefused");
    CHECK_EQ(outcome(asked, "m2"), "operationRefused");
    CHECK_EQ(outcome(asked, "simulated"), "");
    rig.pass(5s);
    SystemRig::ok(rig.reassign(2, id, "detach"));
    CHECK_EQ(outcome(asked, "m1"), "");
    CHECK_EQ(outcome(asked, "m2"), "");
  }
}

TEST_CASE("a member cannot leave while the volume of its host is between two others") {
  SystemRig rig(4, 3, SystemRig::setup_of(1));
  const auto disk = rig.use(2, rig.create(0, "disk"));
  SystemRig::ok(rig.move(0, disk.id, 1));
  REQUIRE(rig.world().run_until(
      [&] { return rig.is_in_phase(0, map::DeparturePhase::handed_over); }, 60s));
  rig.net.lost_steps = {"move"};
  rig.pass(3s);
  REQUIRE(rig.row_in(1, disk.id) == nullptr);
  CHECK_EQ(rig.post(2, "SpSystemLeave/m2").error, "operationRefused");
  rig.net.lost_steps.clear();
  rig.until_moved(disk.id, 1);
  rig.verify(disk);
}

TEST_CASE("volumes of two members with the same name and serial are two devices") {
  SystemRig rig(2, 2);
  const auto own = rig.use(0, rig.create(0, "disk", "", ""));
  const auto other = rig.use(0, rig.create(1, "disk", "", ""));
  CHECK_EQ(rig.hosts[0].at(own.id).item.name, "disk");
  CHECK_EQ("~" + rig.hosts[0].at(other.id).item.name, other.id);

  rig.end_member(1);
  rig.pass(8s);
  rig.goes_on(own);
  rig.start_member(1);
  rig.goes_on(other);
  rig.verify(own);
  rig.verify(other);
  rig.until([&] { return rig.get(0, "MultiCluster/Volume/" + other.id).ok(); });

  rig.ok(
      rig.post(0, "MultiCluster/VolumesReassignWait",
               fmt::format(R"([{{"volume":"{}","detach":"all"}},{{"volume":"{}","detach":[3]}}])",
                           own.id, other.id)));
  CHECK(rig.hosts[0].devices.empty());
}

TEST_CASE("the name of a device does not depend on which namesake was attached first") {
  SystemRig rig(5, 3, SystemRig::setup_of(1));
  const std::string own = rig.create(0, "disk", "", "");
  const std::string first = rig.create(1, "disk", "", ""), second = rig.create(2, "disk", "", "");
  const auto change = [&](const std::string& id, const char* what) {
    SystemRig::ok(rig.reassign(0, id, what));
    rig.pass(2s);
  };
  const auto name_of = [&](const std::string& id) { return rig.hosts[0].at(id).item.name; };
  change(first, "rw");
  CHECK_EQ(name_of(first), "disk");
  SUBCASE("the volume of the host's own cluster gets the name") {
    change(own, "rw");
    CHECK_EQ(name_of(own), "disk");
    change(own, "detach");
  }
  SUBCASE("of two other members, none does") {
    change(second, "rw");
    CHECK_EQ("~" + name_of(second), second);
    change(second, "detach");
  }
  CHECK_EQ("~" + name_of(first), first);
  SystemRig::ok(rig.post(1, "VolumeUpdate/disk", R"({"rename":"unique"})"));
  rig.until([&] { return name_of(first) == "unique"; });
}

TEST_CASE("a member that is forgotten loses its guests and its visits") {
  SystemRig rig(3, 3);
  rig.use(1, rig.create(0, "ours"));
  rig.use(0, rig.create(1, "theirs"));
  rig.end_member(1);
  rig.pass(7s);
  rig.ok(rig.post(2, "SpSystemForget/m1"));
  rig.until([&] { return rig.hosts[0].taken_away == 1 && rig.hosts[1].taken_away == 1; });
  CHECK(rig.map(0).client_hosts.empty());
  CHECK(rig.map(0).visits.empty());
  CHECK_EQ(rig.get(0, "MultiCluster/Volume/theirs").error, "objectDoesNotExist");
  rig.ok(rig.get(2, "MultiCluster/Volume/ours"));
}

TEST_CASE("a device that waits for its first read goes when its owner is forgotten") {
  SystemRig rig(11, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(1, "disk");
  rig.ok(rig.reassign(0, id, "rw"));
  rig.hosts[0].kill();
  rig.member(1).end_server(rig.member(1).node(1), SystemRig::Death::process);
  rig.hosts[0].reads_first = true;
  rig.hosts[0].start();
  rig.until([&] { return rig.hosts[0].find(id) != nullptr; });
  rig.end_member(1);
  rig.pass(7s);
  rig.ok(rig.post(0, "SpSystemForget/m1"));
  CHECK(rig.within(60s, [&] { return rig.hosts[0].devices.empty(); }));
}

TEST_CASE("a guest keeps its devices while only its home has lost the visit") {
  SystemRig rig(12, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(1, rig.create(0, "disk"));
  rig.net.lost_steps = {"guests"};
  rig.pass(3s);
  rig.active_service(1)->service->member().command(
      map::SetVisits{.owner = rig.member(0).cluster_id}, [](const Result<uint64_t>&) {});
  rig.pass(40s);
  REQUIRE(rig.map(1).visits.empty());
  REQUIRE_EQ(rig.hosts[1].taken_away, 0);
  rig.goes_on(disk);
}

// The management services still reach each other.
void cut_from_beacons(SystemRig& rig, size_t host, size_t member) {
  constexpr uint16_t beacon_port = 4100;
  const std::string ip = rig.member(host).node(rig.hosts[host].client).ip;
  for (const Cluster::Node& node : rig.member(member).nodes) {
    rig.world().net().set_port(ip, node.ip, beacon_port, false);
    rig.world().net().reset_connections(ip, node.ip);
  }
}

TEST_CASE("an unused device keeps its size while its host has not found the new owner") {
  SystemRig rig(13, 2);
  const std::string id = rig.create(0, "disk");
  rig.ok(rig.reassign(0, id, "rw"));
  rig.ok(rig.move(0, id, 1));
  rig.until([&] { return rig.is_in_phase(0, map::DeparturePhase::held); });
  cut_from_beacons(rig, 0, 1);
  rig.until([&] { return rig.map(0).departures.empty(); });
  rig.pass(1s);
  CHECK_EQ(rig.hosts[0].at(id).device->size_bytes(), rig.row_in(1, id)->size_bytes);
}

TEST_CASE("a salvaged volume can be attached to its former host while another owner is silent") {
  SystemRig rig(14, 3);
  rig.ok(rig.reassign(0, rig.create(2, "unrelated"), "rw"));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  cut_from_beacons(rig, 0, 2);
  rig.ok(rig.move(0, disk.id, 1));
  rig.until([&] { return rig.is_in_phase(0, map::DeparturePhase::handed_over); });
  rig.end_member(1);
  rig.pass(7s);
  rig.ok(rig.post(0, "SpSystemForget/m1"));
  rig.until([&] { return rig.hosts[0].taken_away == 1; });
  SUBCASE("it has its tag") {}
  SUBCASE("its tag was removed") {
    rig.ok(rig.post(0, "SnapshotUpdate/" + disk.id, R"({"tags":{"salvaged":""}})"));
    REQUIRE_FALSE(rig.row_in(0, disk.id)->tags.contains("salvaged"));
  }
  rig.ok(rig.reassign(0, disk.id, "ro", "", "snapshot"));
  CHECK(rig.hosts[0].find(disk.id) != nullptr);
}

TEST_CASE("the old map of a silent former owner does not bring a detached device back") {
  SystemRig rig(15, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(1, "disk");
  rig.ok(rig.reassign(0, id, "rw"));
  cut_from_beacons(rig, 0, 1);
  rig.ok(rig.move(1, id, 2));
  rig.until_moved(id, 2);
  rig.ok(rig.reassign(0, id, "detach", R"(,"force":true)"));
  rig.pass(5s);
  CHECK(rig.hosts[0].devices.empty());
}

}  // namespace
}  // namespace sp::sim

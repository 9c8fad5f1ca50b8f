// Exports whose volumes move to other members.
#include "exporter.h"
#include "sim/fault/rebirth.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;
using HostKind = HostPath::Command::Kind;

api::Value only_export(SystemRig& rig) {
  return SystemRig::ok(rig.get(0, "SpTargetExports")).elements().at(0);
}

std::string sessions_begun(SystemRig& rig) {
  const api::Value sessions = SystemRig::ok(rig.get(0, "SpTargetSessions"));
  std::string times;
  for (const api::Value& session : sessions.elements()) times += api::to_json(session["begun"]);
  return times;
}

TEST_CASE("an export stays at its portals while its volume moves on and comes back") {
  map::Protocol protocol = map::Protocol::nvmf;
  SUBCASE("NVMe") {}
  SUBCASE("iSCSI") { protocol = map::Protocol::iscsi; }
  SystemRig rig(21, 3);
  Exporter exporter(rig, protocol);
  const api::Value before = only_export(rig);
  using Action = target::ReservationRequest::Action;
  uint64_t key = 7;
  exporter.ask({.kind = HostKind::reserve, .request = {Action::add_key, 0, key}});
  for (const size_t to : {1, 2, 0, 1}) {
    CAPTURE(to);
    rig.pass(3s);
    const std::string sessions = sessions_begun(rig);
    REQUIRE_NE(sessions, "");
    SystemRig::ok(rig.move(0, exporter.id, to));
    rig.until_moved(exporter.id, to);
    exporter.goes_on();
    rig.pass(3s);
    CHECK_EQ(sessions_begun(rig), sessions);
    rig.until([&] {
      return only_export(rig)["member"].text_or_empty() == (to == 0 ? "" : SystemRig::name(to));
    });
    for (const char* member : {"volume", "globalId", "name", "uuid", "owner"})
      CHECK_EQ(only_export(rig)[member].text_or_empty(), before[member].text_or_empty());

    exporter.ask({.kind = HostKind::reserve, .request = {Action::replace_key, key, key + 1}});
    ++key;
    TargetServices::Process& former = exporter.owner();
    exporter.services.end(former, SystemRig::Death::process);
    exporter.goes_on();
    CHECK(exporter.ask({HostKind::keys}).keys == std::vector{key});
    exporter.services.start(former);
    rig.until([&] { return exporter.services.unsettled().empty(); });
    SystemRig::ok(
        rig.post(0, "SpTargetMove/exported", fmt::format(R"({{"node":{}}})", former.node)));
    exporter.goes_on();
    rig.pass(12s);
  }
  exporter.verify();
}

TEST_CASE("an exported volume in another member is protected, renamed, resized and set free") {
  SystemRig rig(22, 2);
  Exporter exporter(rig, map::Protocol::nvmf);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  for (const auto& answer : {rig.post(1, "VolumeDelete/exported"),
                             rig.reassign(1, exporter.id, "rw", R"(,"force":true)"),
                             rig.post(1, "SpTargetUnexport", R"({"volumes":["exported"]})")})
    CHECK_MESSAGE(answer.text.find("by member 'simulated'") != std::string::npos, answer.text);
  CHECK_FALSE(rig.post(0, "SpSystemLeave/m1").ok());
  for (const auto& answer :
       {rig.post(0, "SpTargetGroupDelete/nvmf"),
        rig.post(0, "SpTargetHostDelete", R"({"name":"nqn.2026-01.internal.simulated:host1"})")})
    CHECK_MESSAGE(answer.text.find("'exported'") != std::string::npos, answer.text);

  SystemRig::ok(rig.post(1, "VolumeUpdate/exported", R"({"rename":"new","sizeAdd":4194304})"));
  rig.until([&] { return only_export(rig)["volume"].text_or_empty() == "new"; });
  const uint64_t end = TargetServices::export_bytes + 4194304;
  CHECK(exporter.ask({HostKind::read, end - 512, 512}).verdict == target::Verdict::done);
  exporter.verify();

  // The name may mean another volume here by now.
  rig.create(0, "exported", "", "");
  CHECK_FALSE(rig.post(0, "SpTargetUnexport", R"({"volumes":["exported"],"force":true})").ok());
  SystemRig::ok(rig.post(0, "SpTargetUnexport", R"({"volumes":["new"],"force":true})"));
  CHECK(rig.map(0).remote_exports.empty());
  SystemRig::ok(rig.post(1, "VolumeDelete/new"));
}

TEST_CASE("a new service of an export waits until the servers of the other member refuse the old") {
  SystemRig rig(23, 2);
  Exporter exporter(rig, map::Protocol::iscsi);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  const NodeId first = exporter.owner().node;
  SystemRig::ok(rig.post(0, "SpTargetMove/exported"));
  const map::ExportMark late = rig.map(1).export_marks.begin()->second;

  // The first service is a guest already, so it is quick.
  rig.member(1).node(3).server->host->pause(900ms);
  exporter.services.move(exporter.key, first);
  rig.pass(2s);
  exporter.goes_on();

  const uint32_t generation = rig.map(1).export_marks.begin()->second.generation;
  rig.active_service(1)->service->member().command(map::GrantExports{{{late, true}}},
                                                   [](const Result<uint64_t>&) {});
  CHECK_FALSE(rig.within(
      1s, [&] { return rig.map(1).export_marks.begin()->second.generation != generation; }));
  exporter.verify();
}

TEST_CASE("an export waits for the member that has its volume, and says so") {
  SystemRig rig(24, 2);
  Exporter exporter(rig, map::Protocol::iscsi);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  rig.end_member(1);
  rig.pass(6s);
  const auto says_so = [&rig] {
    return api::to_json(SystemRig::ok(rig.get(0, "SpStatus"))).find("wait for member 'm1'") !=
           std::string::npos;
  };

  SUBCASE("it comes back") {
    exporter.services.end(exporter.owner(), SystemRig::Death::process);
    rig.until(says_so);
    rig.start_member(1);
    exporter.goes_on();
    exporter.verify();
  }
  SUBCASE("it is forgotten") {
    SystemRig::ok(rig.post(0, "SpSystemForget/m1"));
    CHECK(says_so());
    rig.until([&] { return !only_export(rig)["serving"].boolean_or_false(); });
    SystemRig::ok(rig.post(0, "SpTargetUnexport", R"({"volumes":["exported"],"force":true})"));
    rig.until([&] { return rig.map(0).remote_exports.empty(); });
  }
}

TEST_CASE("a volume is free when the member that exported it is forgotten") {
  SystemRig rig(25, 2);
  Exporter exporter(rig, map::Protocol::nvmf);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  exporter.verify();
  rig.end_member(0);
  rig.pass(6s);
  SystemRig::ok(rig.post(1, "SpSystemForget/simulated"));
  SystemRig::ok(rig.reassign(1, exporter.id, "rw"));
  rig.verify(SystemRig::Disk{exporter.id, Exporter::book, 1});
}

TEST_CASE("an export goes on after a rebuild of either state") {
  size_t rebuilt = 0;
  SUBCASE("the exporter") { rebuilt = 0; }
  SUBCASE("the member that has the volume") { rebuilt = 1; }
  SystemRig rig(26, 2);
  Exporter exporter(rig, map::Protocol::iscsi);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  SystemRig::ok(rig.post(0, "SpTargetMove/exported"));
  rig.end_member(rebuilt);
  rig.hosts[rebuilt].kill();
  REQUIRE_EQ(rebuild_stopped(rig.member(rebuilt), 26), "");
  // A service that has seen a newer state does not go on with the rebuilt one.
  for (NodeId node = 1; node <= 3; ++node) exporter.services.end(node, SystemRig::Death::process);
  rig.start_member(0);
  exporter.goes_on();
  exporter.verify();
}

TEST_CASE("a name that two exports of moved volumes have means neither of them") {
  SystemRig rig(27, 3);
  Exporter exporter(rig, map::Protocol::nvmf);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  exporter.verify();
  rig.each_turn["exporter"] = [&] { exporter.services.tend(); };  // its check knows one export
  const std::string second = rig.create(0, "exported", "", "");
  SystemRig::ok(rig.post(0, "SpTargetExport", R"({"volumes":["exported"],"allHosts":true})"));
  SystemRig::ok(rig.move(0, second, 2));
  rig.until_moved(second, 2);
  CHECK_EQ(rig.post(0, "SpTargetUnexport", R"({"volumes":["exported"],"force":true})").error,
           "operationRefused");
  SystemRig::ok(
      rig.post(0, "SpTargetUnexport", fmt::format(R"({{"volumes":["{}"],"force":true}})", second)));
  CHECK_EQ(only_export(rig)["member"].text_or_empty(), "m1");
}

TEST_CASE("many exports of a forgotten member do not keep the last one from ending") {
  SystemRig rig(28, 2, SystemRig::setup_of(1));
  TargetServices services(rig.member(0), {{map::Protocol::nvmf}, 1, 1});
  REQUIRE_EQ(services.set_up(), "");
  rig.each_turn["services"] = [&] { services.tend(); };
  constexpr size_t count = 17;  // more than are searched for at a time
  for (size_t i = 1; i <= count; ++i) {
    REQUIRE(services.add_export(map::Protocol::nvmf, fmt::format("v{}", i)).ok());
    SystemRig::ok(rig.move(0, fmt::format("v{}", i), 1));
  }
  rig.until_at_rest();
  rig.end_member(1);
  rig.pass(6s);
  SystemRig::ok(rig.post(0, "SpSystemForget/m1"));
  SystemRig::ok(rig.post(0, "SpTargetUnexport", R"({"volumes":["v17"],"force":true})"));
  CHECK(rig.within(20s, [&] { return rig.map(0).remote_exports.size() == count - 1; }));
}

TEST_CASE("the owner lists a volume as in use while no service has its export") {
  SystemRig rig(29, 2);
  Exporter exporter(rig, map::Protocol::nvmf);
  SystemRig::ok(rig.move(0, exporter.id, 1));
  rig.until_moved(exporter.id, 1);
  exporter.verify();
  for (NodeId node = 1; node <= 3; ++node) exporter.services.end(node, SystemRig::Death::process);
  rig.until([&] { return rig.map(1).export_marks.begin()->second.service == 0; });
  const api::Value list = SystemRig::ok(rig.get(1, "SpAttachmentsList"));
  REQUIRE_EQ(list.elements().size(), 1);
  CHECK_EQ(list.elements().front()["state"].text_or_empty(), "unserved");
}

TEST_CASE("the export of a volume that has come back is as quick as any, and keeps its UUID") {
  SystemRig rig(30, 2);
  Exporter exporter(rig, map::Protocol::iscsi);
  const api::Value before = only_export(rig);
  for (const size_t to : {1, 0}) {
    SystemRig::ok(rig.move(0, exporter.id, to));
    rig.until_moved(exporter.id, to);
  }
  exporter.goes_on();
  exporter.verify();
  rig.each_turn["exporter"] = [&] { exporter.services.tend(); };

  const io::Instant begun = rig.world().now();
  SystemRig::ok(
      rig.post(0, "iSCSIConfig",
               fmt::format(R"({{"commands":[{{"export":{{"initiator":"{}","portalGroup":"iscsi",)"
                           R"("volumeName":"exported"}}}}]}})",
                           before["hosts"].elements().at(0).text_or_empty())));
  CHECK_LT(rig.world().now() - begun, 3s);

  SystemRig::ok(rig.post(0, "SpTargetUnexport", R"({"volumes":["exported"],"force":true})"));
  SystemRig::ok(
      rig.post(0, "SpTargetExport", R"({"volumes":["exported"],"group":"iscsi","allHosts":true})"));
  CHECK_EQ(only_export(rig)["uuid"].text_or_empty(), before["uuid"].text_or_empty());
}

}  // namespace
}  // namespace sp::sim

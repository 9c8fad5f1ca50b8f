// A member asks another one, and its own state changes before the answer comes.
#include "mgmt/system/publisher.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// Returns while the next request of this name is on its way.
void delay_next(SystemRig& rig, const std::string& step) {
  rig.net.delays[step] = 500ms;
  rig.net.counts.clear();
  rig.until([&] { return rig.net.counts[step] > 0; });
  rig.net.delays.clear();
}

TEST_CASE("a name that two members had one after the other has not existed twice") {
  SystemRig rig(8, 3, SystemRig::setup_of(1));
  rig.create(0, "reused");
  // A claim that fails lists the name for member 1 too. Member 0 then asks that member about it.
  auto claim =
      rig.active_service(1)->service->api().core().shared<mgmt::Publisher>().claim("reused");
  delay_next(rig, "has");
  claim = {};
  SystemRig::ok(rig.post(0, "VolumeDelete/reused"));
  rig.create(1, "reused");
  rig.pass(2s);
  SystemRig::ok(rig.get(0, "MultiCluster/Volume/reused"));
}

TEST_CASE("a name has not existed twice if its volume moves away during its deletion") {
  SystemRig rig(8, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "reused");
  SystemRig::ok(rig.move(0, id, 1));
  rig.net.delays["entries"] = rig.net.delays["has"] = 1500ms;
  SUBCASE("the new owner answers") {}
  SUBCASE("its answer is lost") { rig.net.lost_steps = {"has"}; }
  const auto first = rig.ask(0, Management::post("MultiCluster/VolumeDelete/reused"));
  CHECK_NE(first.error, "objectDoesNotExist");
  rig.net.delays.clear();
  rig.net.lost_steps.clear();
  if (!first.ok()) SystemRig::ok(rig.post(0, "MultiCluster/VolumeDelete/reused"));
  CHECK(rig.row_in(1, id) == nullptr);
  rig.create(2, "reused");
  SystemRig::ok(rig.get(0, "MultiCluster/Volume/reused"));
}

TEST_CASE("a detach in two members does not call a volume missing that moves meanwhile") {
  SystemRig rig(8, 3, SystemRig::setup_of(1));
  for (const std::string& id : {rig.create(0, "first"), rig.create(1, "second")})
    SystemRig::ok(rig.reassign(0, id, "rw"));
  const auto detach = [&rig](const char* volume) {
    return rig.post(0, "MultiCluster/VolumesReassignWait",
                    fmt::format(R"([{{"volume":"{}","detach":"all"}},{}])", volume,
                                R"({"volume":"second","detach":"all"})"));
  };
  CHECK_EQ(detach("none").error, "objectDoesNotExist");
  SystemRig::ok(rig.move(0, "first", 2));
  rig.net.delays["entries"] = rig.net.delays["has"] = 1500ms;
  SystemRig::ok(detach("first"));
  CHECK(rig.hosts[0].devices.empty());
}

TEST_CASE("a move is refused if its volume is attached while the destination is asked") {
  SystemRig rig(8, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  const auto move = rig.send(0, Management::post("VolumeMoveToRemote/disk", R"({"cluster":"m1"})"));
  delay_next(rig, "check");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  CHECK_EQ(rig.await(move).error, "busy");
  CHECK_EQ(rig.open_moves(), "");
}

TEST_CASE("a move that another one overtakes is refused before it fences a host") {
  SystemRig rig(8, 3, SystemRig::setup_of(1));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  const auto move = rig.send(0, Management::post("VolumeMoveToRemote/disk",
                                                 R"({"cluster":"m1","onAttached":"detachForce"})"));
  delay_next(rig, "check");
  rig.net.lost_steps = {"move"};
  SystemRig::ok(rig.move(0, disk.id, 2));
  CHECK_EQ(rig.await(move).error, "operationRefused");
  rig.goes_on(disk);
}

TEST_CASE("a machine does not follow a host that it leaves while the destination is asked") {
  SystemRig rig(8, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(1, id, "rw"));
  rig.world().run_for(590s);
  delay_next(rig, "check");
  SystemRig::ok(rig.reassign(0, id, "rw", R"(,"detach":"all","force":true)"));
  CHECK_FALSE(rig.within(2s, [&] { return !rig.map(0).departures.empty(); }));
}

}  // namespace
}  // namespace sp::sim

// The directory while its registrars disagree: after lost messages, a rebuild, a change of members
// or a move. No volume may seem missing, and no name may be given twice.
#include "mgmt/system/publisher.h"
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// Members of one node each. Of three members, each is a registrar of every key.
struct DirectoryRig : SystemRig {
  explicit DirectoryRig(size_t count = 3, bool joined = true)
      : SystemRig(61, count, setup_of(1), joined) {}

  void set_link(size_t one, size_t other, bool up) {
    const std::string a = member(one).node(1).ip, b = member(other).node(1).ip;
    world().net().set_link(a, b, up);
    world().net().set_link(b, a, up);
  }
  void until_heard(size_t by, size_t other) {
    until([&] { return get(by, "RemoteCommand/" + name(other) + "/VolumesList").ok(); });
  }
  static Management::Call lookup(const std::string& volume) {
    return Management::get("MultiCluster/Volume/" + volume);
  }
  static Management::Call creation(const std::string& volume) {
    return Management::post(
        "MultiCluster/VolumeCreate",
        fmt::format(R"({{"name":"{}","template":"work","size":4194304}})", volume));
  }
  // From member 0 to member 1. From now on, no member can send its keys to another one.
  std::string begin_unlisted_move(const std::string& volume) {
    std::string id = create(0, volume);
    net.lost_steps = {"share"};
    ok(move(0, id, 1));
    return id;
  }
  std::string name_not_kept_by(size_t registrar) {
    const std::vector<ClusterId> members = map::directory_members(map(0));
    for (int i = 0;; ++i) {
      std::string volume = fmt::format("v{}", i);
      const auto registrars = map::registrars_of(members, map::directory_key(volume));
      if (std::ranges::count(registrars, member(registrar).cluster_id) == 0) return volume;
    }
  }
};

TEST_CASE("directory: one registrar is not enough to call a name missing") {
  DirectoryRig rig;
  rig.set_link(0, 1, false);
  rig.create(1, "theirs");
  CHECK_EQ(rig.ask(0, DirectoryRig::lookup("theirs")).error, "clusterUnreachable");
}

TEST_CASE("directory: a name is not created while only one registrar lists it") {
  DirectoryRig rig;
  rig.net.lost_steps = {"share"};
  REQUIRE_EQ(rig.ask(0, DirectoryRig::creation("new")).error, "clusterUnreachable");
  rig.net.lost_steps.clear();
  rig.create(0, "new");
}

TEST_CASE("directory: a rebuilt registrar does not answer before it has all keys again") {
  DirectoryRig rig;
  const map::Map saved = rig.map(2);
  // Only the owner and member 2 get the key.
  rig.set_link(0, 1, false);
  rig.create(1, "theirs");
  rig.net.lost_steps = {"share"};
  rig.end_member(2);
  rig.hosts[2].kill();
  REQUIRE_EQ(rebuild_stopped(rig.member(2), 61, &saved), "");
  rig.world().run_for(30s);
  rig.until_heard(0, 2);
  CHECK_EQ(rig.ask(0, DirectoryRig::lookup("theirs")).error, "clusterUnreachable");
}

TEST_CASE("directory: a claim still holds after a change of members") {
  DirectoryRig rig(3, false);
  rig.join(1);
  auto claim =
      rig.active_service(1)->service->api().core().shared<mgmt::Publisher>().claim("taken");
  rig.join(2);
  rig.until_filled();
  REQUIRE_FALSE(rig.ask(2, DirectoryRig::creation("taken")).ok());
  claim = {};
  rig.create(2, "taken");
}

TEST_CASE("directory: a member that is behind by an epoch calls no name of a newcomer missing") {
  DirectoryRig rig(3, false);
  rig.join(1);
  rig.create(2, "theirs", "", "");
  const std::string card = api::to_json(SystemRig::ok(rig.get(2, "SpSystemCard")));
  const api::Value added =
      SystemRig::ok(rig.post(0, "SpSystemAdd", fmt::format(R"({{"card":{},"as":"m2"}})", card)));
  const std::string json = fmt::format(R"({{"invitation":{}}})", api::to_json(added["invitation"]));
  rig.member(2).management.call(Management::post("SpSystemJoin", json), 10,
                                [](const SystemRig::Answer&) {});
  REQUIRE(
      rig.world().run_until([&] { return map::directory_members(rig.map(0)).size() == 3; }, 60s));

  // The links are cut for the requests that are on their way already.
  rig.net.lost_steps = {"SpSystemNews"};
  for (const size_t other : {0, 2}) rig.set_link(1, other, false);
  rig.pass(100ms);
  for (const size_t other : {0, 2}) rig.set_link(1, other, true);
  REQUIRE_EQ(map::directory_members(rig.map(1)).size(), 2);
  CHECK_NE(rig.ask(1, DirectoryRig::lookup("theirs")).error, "objectDoesNotExist");

  rig.net.lost_steps.clear();
  rig.until([&] { return rig.ask(1, DirectoryRig::lookup("theirs")).ok(); });
}

TEST_CASE("directory: the source lists a volume that it has handed over") {
  DirectoryRig rig;
  rig.begin_unlisted_move("disk");
  REQUIRE(rig.world().run_until(
      [&] { return rig.is_in_phase(0, map::DeparturePhase::handed_over); }, 60s));
  rig.end_member(1);
  rig.net.lost_steps.clear();
  rig.pass(8s);
  CHECK_EQ(rig.ask(2, DirectoryRig::lookup("disk")).error, "clusterUnreachable");
}

TEST_CASE("directory: a move ends only when the destination is listed") {
  DirectoryRig rig;
  const std::string id = rig.begin_unlisted_move("disk");
  rig.until([&] { return rig.row_in(1, id) != nullptr; });
  rig.pass(15s);
  CHECK_EQ(rig.map(0).departures.size(), 1);
  SystemRig::ok(rig.ask(2, DirectoryRig::lookup("disk")));
  rig.net.lost_steps.clear();
  rig.until_moved(id, 1);
}

TEST_CASE("directory: a lookup finds a volume whose move ends before the source is asked") {
  DirectoryRig rig(4);
  const std::string volume = rig.name_not_kept_by(1), id = rig.begin_unlisted_move(volume);
  rig.until([&] { return rig.row_in(1, id) != nullptr; });
  rig.pass(5s);

  // The directory names only the source. The question to it is repeated for five seconds.
  rig.until_heard(2, 0);
  rig.set_link(2, 0, false);
  const uint64_t asked = rig.net.counts["has"];
  std::optional<std::string> error;
  rig.member(2).management.call(DirectoryRig::lookup(volume), 1,
                                [&](const SystemRig::Answer& answer) { error = answer.error; });
  rig.until([&] { return rig.net.counts["has"] > asked; });

  rig.net.lost_steps.clear();
  rig.until([&] { return rig.map(0).departures.empty(); });
  rig.set_link(2, 0, true);
  rig.until([&] { return error.has_value(); });
  CHECK_EQ(error.value_or(""), "");
}

}  // namespace
}  // namespace sp::sim

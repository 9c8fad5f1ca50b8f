// One namespace over all members.
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

std::string creation_of(const std::string& name) {
  return fmt::format(R"({{"name":"{}","template":"work","size":4194304}})", name);
}

std::string owner_in(const SystemRig::Answer& answer) {
  return answer.ok() ? answer.data.elements().at(0)["clusterId"].text_or_empty() : answer.error;
}

TEST_CASE("a name and an id are found from every member, and only with the prefix") {
  SystemRig rig(1, 4, SystemRig::setup_of(1));
  const std::string id = rig.create(2, "web1"), owner = api::location_id(rig.member(2).cluster_id);
  for (size_t i = 0; i < rig.size(); ++i) {
    CHECK_EQ(owner_in(rig.get(i, "MultiCluster/Volume/web1")), owner);
    CHECK_EQ(owner_in(rig.get(i, "MultiCluster/Volume/" + id)), owner);
    CHECK_EQ(owner_in(rig.get(i, "Volume/web1")), i == 2 ? owner : "objectDoesNotExist");
    CHECK_EQ(rig.get(i, "MultiCluster/Volume/web2").error, "objectDoesNotExist");
    CHECK_EQ(rig.post(i, "MultiCluster/VolumeCreate", creation_of("web1")).error, "objectExists");
  }
  rig.ok(rig.post(0, "MultiCluster/VolumeSnapshot/web1", R"({"name":"image"})"));
  rig.ok(rig.post(1, "MultiCluster/VolumeCreate", R"({"name":"clone","parent":"image"})"));
  CHECK_EQ(rig.post(3, "MultiCluster/VolumeUpdate/clone", R"({"rename":"web1"})").error,
           "objectExists");
  rig.ok(rig.post(3, "MultiCluster/VolumeUpdate/web1", R"({"rename":"web2"})"));
  rig.create(0, "web1");
  CHECK_EQ(owner_in(rig.get(3, "MultiCluster/Volume/web1")),
           api::location_id(rig.member(0).cluster_id));
  CHECK_EQ(rig.ok(rig.get(1, "MultiCluster/VolumesList")).elements().size(), 3);
  CHECK_EQ(rig.post(0, "MultiCluster/VolumesGroupSnapshot",
                    R"({"volumes":[{"volume":"web1"},{"volume":"web2"}]})")
               .error,
           "operationRefused");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumesGroupSnapshot",
                    R"({"volumes":[{"volume":"web2"},{"volume":"typo"}]})")
               .error,
           "objectDoesNotExist");
  for (const char* name : {"web1", "web2", "clone"})
    rig.ok(rig.post(1, std::string("MultiCluster/VolumeDelete/") + name));
  rig.ok(rig.post(1, "MultiCluster/SnapshotDelete/image"));
  for (size_t i = 0; i < rig.size(); ++i) rig.until([&] { return rig.map(i).directory.empty(); });
}

TEST_CASE("of members that create one name at the same time, exactly one succeeds") {
  SystemRig rig(2, 5, SystemRig::setup_of(1));
  for (int round = 0; round < 60; ++round) {
    rig.net.is_lossy = round >= 30;
    const std::string name = fmt::format("race{}", round);
    size_t answers = 0;
    for (size_t i = 0; i < rig.size(); ++i) {
      rig.member(i).management.call(
          Management::post("MultiCluster/VolumeCreate", creation_of(name)), 1,
          [&answers](const SystemRig::Answer&) { ++answers; });
      rig.world().run_for(std::chrono::microseconds(rig.world().random().below(3000)));
    }
    rig.until([&] { return answers == rig.size(); });
    size_t made = 0;
    for (size_t i = 0; i < rig.size(); ++i) made += rig.map(i).find_volume(name) != nullptr ? 1 : 0;
    CHECK_LE(made, 1);
    if (!rig.net.is_lossy) CHECK_EQ(made, 1);
  }
}

TEST_CASE("a member that is down makes only its own volumes unreachable") {
  for (const size_t count : {2, 3, 5}) {
    SystemRig rig(3, count, SystemRig::setup_of(1));
    const size_t down = count - 1;
    const std::string id = rig.create(down, "theirs");
    for (int i = 0; i < 8; ++i) rig.create(down - 1, fmt::format("ours{}", i));
    rig.end_member(down, SystemRig::Death::silent);
    for (int round = 0; round < 2; ++round) {
      const io::Instant begun = rig.world().now();
      CHECK_EQ(rig.get(0, "MultiCluster/Volume/theirs").error, "clusterUnreachable");
      CHECK_LT(rig.world().now() - begun, round == 0 ? 6s : 1s);
      CHECK_EQ(rig.get(0, "MultiCluster/Volume/" + id).error, "clusterUnreachable");
      CHECK_EQ(rig.post(0, "MultiCluster/VolumeCreate", creation_of("theirs")).error,
               "clusterUnreachable");
      CHECK_EQ(rig.get(0, "MultiCluster/VolumesList").error, "clusterUnreachable");
    }
    for (int i = 0; i < 8; ++i) {
      rig.ok(rig.get(0, fmt::format("MultiCluster/Volume/ours{}", i)));
      CHECK_EQ(rig.get(0, fmt::format("MultiCluster/Volume/none{}", i)).error,
               count == 2 ? "clusterUnreachable" : "objectDoesNotExist");
      rig.create(0, fmt::format("new{}", i));
    }
    rig.start_member(down);
    rig.until([&] { return rig.get(down, "MultiCluster/Volume/new7").ok(); });
  }
}

TEST_CASE("clusters join with colliding names, and a name then never means the other volume") {
  SystemRig rig(4, 3, SystemRig::setup_of(1), false);
  const std::string first = rig.create(0, "twice", "", ""), second = rig.create(1, "twice", "", "");
  rig.create(1, "once", "", "");
  rig.join(1);
  rig.ok(rig.get(0, "MultiCluster/Volume/once"));
  rig.join(2);
  rig.ok(rig.get(0, "MultiCluster/Volume/once"));
  rig.until([&] { return !rig.map(0).shadows.empty() && !rig.map(1).shadows.empty(); });
  CHECK_EQ(rig.get(2, "MultiCluster/Volume/twice").error, "operationRefused");
  CHECK_EQ(rig.move(0, first, 1).error, "objectExists");

  rig.ok(rig.post(0, "MultiCluster/VolumeDelete/twice"));
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeDelete/twice").error, "objectDoesNotExist");
  rig.ok(rig.get(0, "MultiCluster/Volume/" + second));
  rig.ok(rig.get(2, "MultiCluster/Volume/twice"));
  CHECK_EQ(rig.post(2, "MultiCluster/VolumeDelete/twice").error, "operationRefused");
  rig.ok(rig.post(1, "MultiCluster/VolumeUpdate/twice", R"({"rename":"other"})"));
  // Member 0 could not reach that volume by its name.
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeUpdate/" + second, R"({"rename":"twice"})").error,
           "operationRefused");
  rig.ok(rig.post(1, "MultiCluster/VolumeUpdate/other", R"({"rename":"twice"})"));
  rig.ok(rig.post(0, "SpSystemNameClear/twice"));
  rig.ok(rig.get(0, "MultiCluster/Volume/twice"));
}

TEST_CASE("a volume is not reverted to another member's snapshot of the same name") {
  SystemRig rig(9, 3, SystemRig::setup_of(1));
  for (const size_t member : {0, 1}) {
    rig.create(member, "image", "", "");
    rig.ok(rig.post(member, "VolumeSnapshot/image", R"({"name":"gold"})"));
  }
  rig.create(1, "disk");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeRevert/disk", R"({"toSnapshot":"gold"})").error,
           "operationRefused");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeRebase/disk", R"({"parentName":"gold"})").error,
           "operationRefused");
  for (const char* json : {R"({"cluster":"m1","name":"clone","parent":"gold"})",
                           R"({"cluster":"m1","name":"copy","baseOn":"image"})"})
    CHECK_EQ(rig.post(0, "MultiCluster/VolumeCreate", json).error, "operationRefused");
  rig.until([&] { return rig.map(1).shadows.contains("gold"); });
  CHECK_EQ(rig.post(2, "MultiCluster/VolumeRevert/disk", R"({"toSnapshot":"gold"})").error,
           "operationRefused");
  rig.ok(rig.post(1, "MultiCluster/VolumeRevert/disk", R"({"toSnapshot":"gold"})"));
}

TEST_CASE("a deletion that is repeated at once spares the volume of another member") {
  SystemRig rig(8, 3, SystemRig::setup_of(1));
  const std::string theirs = rig.create(1, "twice");
  rig.pass(5s);
  rig.net.lost_steps = {"share"};
  rig.create(0, "twice", "", "");
  rig.ok(rig.post(0, "MultiCluster/VolumeDelete/twice"));
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeDelete/twice").error, "objectDoesNotExist");
  CHECK(rig.row_in(1, theirs) != nullptr);
}

TEST_CASE("a name that existed twice follows its volume to another member") {
  SystemRig rig(9, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "twice");
  rig.create(1, "twice", "", "");
  rig.until([&] { return !rig.map(0).shadows.empty() && !rig.map(1).shadows.empty(); });
  rig.ok(rig.post(1, "VolumeDelete/twice"));
  rig.ok(rig.move(0, id, 1));
  rig.until_moved(id, 1);
  for (const size_t i : {0, 2}) rig.ok(rig.post(i, "MultiCluster/VolumeSnapshot/twice"));
}

TEST_CASE("while a newcomer gets its part of the directory, no name is missing") {
  SystemRig rig(7, 6, SystemRig::setup_of(1), false);
  constexpr int names = 40;
  for (int i = 0; i < names; ++i) rig.create(1, fmt::format("v{}", i), "", "");
  rig.join(1);
  // The owner hears of the newcomers, but cannot send them its keys.
  rig.net.lost_steps = {"share"};
  for (size_t i = 2; i < rig.size(); ++i) rig.join(i);
  rig.pass(5s);
  for (int i = 0; i < names; ++i) rig.ok(rig.get(0, fmt::format("MultiCluster/Volume/v{}", i)));
}

// The requests between members for a first lookup, a second one, a missing name and a new name.
std::array<uint64_t, 4> requests_with(size_t members) {
  SystemRig rig(5, members, SystemRig::setup_of(1));
  std::array<uint64_t, 4> most{};
  const auto count = [&](size_t kind, const std::function<void()>& work) {
    const auto asked = [&] { return rig.net.counts["has"] + rig.net.counts["entries"]; };
    const uint64_t before = asked();
    work();
    rig.pass(20ms);
    most.at(kind) = std::max(most.at(kind), asked() - before);
  };
  for (int i = 0; i < 20; ++i) {
    const std::string name = fmt::format("v{}", i);
    count(3, [&] { rig.create(1, name); });
    for (const size_t kind : {0, 1})
      count(kind, [&] { rig.ok(rig.get(0, "MultiCluster/Volume/" + name)); });
    count(2, [&] { CHECK_FALSE(rig.get(0, "MultiCluster/Volume/no" + name).ok()); });
  }
  return most;
}

TEST_CASE("a lookup costs the same however many members there are") {
  const std::array<uint64_t, 4> few = requests_with(4);
  CHECK_EQ(few, std::array<uint64_t, 4>{4, 1, 3, 6});
  CHECK_EQ(requests_with(count_asked("SP_TEST_MEMBERS", 8)), few);
}

TEST_CASE("new volumes are spread over the members that have the template") {
  SystemRig rig(6, 3, SystemRig::setup_of(1));
  rig.ok(rig.post(2, "VolumeTemplateDelete/work"));
  rig.pass(5s);
  for (int i = 0; i < 20; ++i) rig.create(2, fmt::format("v{}", i), R"(,"cluster":"any")");
  CHECK_GT(rig.map(0).volumes.size(), 2);
  CHECK_GT(rig.map(1).volumes.size(), 2);
}

TEST_CASE("one of two members that has just come back does not create a name of the other") {
  SystemRig rig(1, 2, SystemRig::setup_of(1));
  rig.end_member(1);
  rig.pass(6s);
  rig.create(0, "meanwhile");
  rig.net.lost_steps = {"share"};
  rig.start_member(1);
  rig.until([&] { return rig.get(1, "RemoteCommand/simulated/VolumesList").ok(); });
  CHECK_EQ(rig.post(1, "MultiCluster/VolumeCreate", creation_of("meanwhile")).error,
           "objectExists");
}

TEST_CASE("forgetting a member names the others that are silent, because new names wait for them") {
  SystemRig rig(1, 4, SystemRig::setup_of(1));
  rig.end_member(2);
  rig.end_member(3);
  rig.pass(6s);
  CHECK_EQ(api::to_json(rig.ok(rig.post(0, "SpSystemForget/m3"))["waitsFor"]), R"(["m2"])");
  CHECK_EQ(rig.post(0, "MultiCluster/VolumeCreate", creation_of("new")).error,
           "clusterUnreachable");
  rig.start_member(2);
  rig.until([&] { return rig.post(0, "MultiCluster/VolumeCreate", creation_of("new")).ok(); });
}

TEST_CASE("a volume has the name that its member has in the system") {
  SystemRig rig(1, 2, SystemRig::setup_of(1), false);
  rig.join(1, "renamed");
  rig.create(1, "theirs");
  CHECK_EQ(rig.ok(rig.get(0, "MultiCluster/Volume/theirs"))
               .elements()
               .at(0)["clusterName"]
               .text_or_empty(),
           "renamed");
}

ClusterSetup setup_with_trash() {
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.keep_deleted = 1h;
  return setup;
}

TEST_CASE("a bound snapshot does not come out of the trash under a name of another member") {
  SystemRig rig(1, 3, setup_with_trash());
  rig.create(0, "vm");
  rig.ok(rig.post(0, "VolumeSnapshot/vm", R"({"name":"gold","bind":true})"));
  rig.ok(rig.post(0, "VolumeDelete/vm"));
  rig.until([&] { return rig.map(0).find_volume("gold") == nullptr; });
  rig.create(1, "gold");
  CHECK_EQ(rig.post(0, "MultiCluster/SpVolumeUndelete/vm").error, "objectExists");
  rig.ok(rig.post(1, "VolumeUpdate/gold", R"({"rename":"other"})"));
  rig.ok(rig.post(0, "MultiCluster/SpVolumeUndelete/vm"));
  CHECK(rig.map(0).find_volume("gold") != nullptr);
}

TEST_CASE("the own trash is emptied by id while the only other member is down") {
  SystemRig rig(1, 2, setup_with_trash());
  const std::string id = rig.create(0, "old");
  rig.ok(rig.post(0, "VolumeDelete/old"));
  rig.end_member(1);
  rig.pass(6s);
  rig.ok(rig.post(0, "MultiCluster/VolumeDelete/" + id, R"({"now":true})"));
  CHECK(rig.map(0).trash.empty());
}

}  // namespace
}  // namespace sp::sim

// A member whose nodes are restored from a backup.
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

using NodeBackup = std::map<std::string, std::vector<std::byte>>;  // by path

NodeBackup back_up_nodes(Cluster& cluster) {
  NodeBackup backup;
  for (const Cluster::Node& node : cluster.nodes) {
    const beacon::Options options = cluster.beacon_options(node);
    std::vector<std::string> paths;
    if (node.server) paths = node.server->paths;
    paths.insert(paths.end(), {options.log_path, options.snapshot_path});
    for (const std::string& path : paths) {
      backup[path].resize(cluster.world.disks().size_bytes(path));
      cluster.world.disks().peek(path, 0, backup[path]);
    }
  }
  return backup;
}

// Until the member is ready, time passes without the rig's checks. For those, an agreed change
// never goes away.
void restore_nodes(SystemRig& rig, size_t i, const NodeBackup& backup) {
  rig.end_member(i);
  rig.hosts[i].kill();
  for (const auto& [path, bytes] : backup) rig.world().disks().poke(path, 0, bytes);
  rig.world().run_for(30s);
  rig.start_member(i);
  rig.world().run_for(20s);
}

void move_and_wait(SystemRig& rig, size_t from, const std::string& id, size_t to) {
  SystemRig::ok(rig.move(from, id, to));
  rig.until([&] { return rig.row_in(to, id) != nullptr && rig.map(from).departures.empty(); });
}

void set_links(SystemRig& rig, size_t one, size_t other, bool up) {
  const std::string a = rig.member(one).node(1).ip, b = rig.member(other).node(1).ip;
  rig.world().net().set_link(a, b, up);
  rig.world().net().set_link(b, a, up);
}

TEST_CASE("a volume arrives whole in a member that has gone back in time during the copy") {
  const std::vector<std::byte> content(20U << 20, std::byte{1});
  SystemRig rig(44, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "large");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  rig.until([&] { return rig.hosts[0].find(id) != nullptr; });
  bool is_written = false;
  rig.hosts[0].at(id).device->write(0, content, [&](const Status& end) { is_written = end.ok(); });
  rig.until([&] { return is_written; });

  const VolumeId large = rig.row_in(0, id)->id;
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":524288)"));
  rig.pass(1s);
  const auto until_copied = [&](uint64_t bytes) {
    rig.until([&] {
      const auto& news = departures_of(*rig.active_service(0)).begin()->second;
      return news.positions.contains(large) && news.positions.at(large) >= bytes;
    });
  };
  until_copied(content.size() / 10);
  const NodeBackup backup = back_up_nodes(rig.member(1));
  SUBCASE("its state has not changed since") {}
  SUBCASE("its state has changed since") { rig.create(1, "later"); }
  until_copied(content.size() / 2);

  rig.end_member(1);
  rig.hosts[1].kill();
  for (const auto& [path, bytes] : backup) rig.world().disks().poke(path, 0, bytes);
  rig.world().run_for(30s);
  rig.start_member(1);
  // A host that has seen the lost changes refuses the older state.
  rig.hosts[0].kill();
  rig.hosts[0].start();
  // Without the rig's checks, for which an agreed change never goes away.
  REQUIRE(rig.world().run_until([&] { return rig.map(0).departures.empty(); }, 5min));

  std::vector<std::byte> arrived(content.size());
  bool is_read = false;
  rig.hosts[0].at(id).device->read(0, arrived, [&](const Status& end) { is_read = end.ok(); });
  REQUIRE(rig.world().run_until([&] { return is_read; }, 1min));
  CHECK(rig.row_in(1, id) != nullptr);
  CHECK(arrived == content);
}

TEST_CASE("the directory follows a member that has gone back in time") {
  SystemRig rig(45, 3, SystemRig::setup_of(1));
  rig.create(1, "early");
  const NodeBackup backup = back_up_nodes(rig.member(1));
  for (int i = 0; i < 100; ++i) rig.create(1, fmt::format("lost{}", i));
  restore_nodes(rig, 1, backup);

  rig.create(1, "later", "", "");
  rig.pass(5s);
  for (const std::string name : {"early", "later"})
    SystemRig::ok(rig.get(0, "MultiCluster/Volume/" + name));
  CHECK_EQ(rig.get(0, "MultiCluster/Volume/lost99").error, "objectDoesNotExist");
  rig.create(1, "lost99");
  rig.until_filled();
}

TEST_CASE("a source that has gone back in time does not hand over a copy of its lost writes") {
  SystemRig rig(46, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  SystemRig::ok(rig.move(0, id, 1));
  // A volume in a plan is copied, and not handed over.
  SystemRig::ok(rig.post(0, "KV/Create/dr"));
  SystemRig::ok(
      rig.post(0, "KV/Set/dr",
               R"({"set":{"plan.shop":"[plan:shop]\nsites = a b\ngroup.all = volume:disk\n"}})"));
  rig.until([&] { return rig.open_moves().find("in the plan") != std::string::npos; });
  const NodeBackup backup = back_up_nodes(rig.member(0));

  std::vector<std::byte> block(limits::block_bytes, std::byte{1});
  bool is_done = false;
  rig.hosts[0].at(id).device->write(0, block, [&](const Status& end) { is_done = end.ok(); });
  rig.until([&] { return is_done; });
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk"));
  rig.until([&] { return rig.map(1).arrivals.begin()->second.originals.size() == 1; });

  // The restored source gives the serial of the lost snapshot to another one.
  rig.end_member(1);
  restore_nodes(rig, 0, backup);
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk"));
  SystemRig::ok(rig.post(0, "KV/Delete/dr"));
  SUBCASE("the move goes on") {}
  SUBCASE("the move is cancelled first") { SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/disk")); }
  rig.start_member(1);
  rig.hosts[0].start();
  rig.until_at_rest();

  is_done = false;
  rig.until([&] { return rig.hosts[0].find(id) != nullptr; });
  rig.hosts[0].at(id).device->read(0, block, [&](const Status& end) { is_done = end.ok(); });
  rig.until([&] { return is_done; });
  CHECK(block.front() == std::byte{0});
  CHECK(rig.row_in(0, id) != nullptr);
  // The destination has the only copy of the lost write.
  CHECK(api::to_json(SystemRig::ok(rig.get(1, "SnapshotsList"))).find("salvaged") !=
        std::string::npos);
}

TEST_CASE("a member that has gone back to before it joined can join again") {
  SystemRig rig(47, 2, SystemRig::setup_of(1), false);
  const std::string id = rig.create(1, "moved", "", "");
  const NodeBackup backup = back_up_nodes(rig.member(1));
  const std::string request =
      fmt::format(R"({{"card":{}}})", api::to_json(SystemRig::ok(rig.get(1, "SpSystemCard"))));
  rig.join(1);
  rig.until_filled();
  // While the member answers, this card is that of a twin.
  CHECK_EQ(rig.post(0, "SpSystemAdd", request).error, "objectExists");
  move_and_wait(rig, 1, id, 0);
  restore_nodes(rig, 1, backup);

  rig.join(1);
  rig.until([&] { return rig.row_in(1, id) == nullptr; });
  rig.until([&] { return rig.get(1, "MultiCluster/Volume/moved").ok(); });
}

TEST_CASE("the card of a silent member counts although it has a lower version") {
  SystemRig rig(48, 2, SystemRig::setup_of(1));
  api::Value card = SystemRig::ok(rig.get(1, "SpSystemCard"));
  const auto give_card = [&](const char* addresses) {
    std::ranges::find(*card.object(), "addresses", &api::Value::Object::value_type::first)->second =
        api::Value(std::string(addresses));
    SystemRig::ok(rig.post(0, "SpSystemAdd", fmt::format(R"({{"card":{}}})", api::to_json(card))));
    return rig.map(0).system_members.at(rig.member(1).cluster_id).contact.addresses;
  };
  // Of equal versions, the one that sorts last is the newer one.
  CHECK_NE(give_card("1.0.0.1:81"), "1.0.0.1:81");
  rig.end_member(1);
  rig.pass(6s);
  CHECK_EQ(give_card("1.0.0.1:81"), "1.0.0.1:81");
}

TEST_CASE("a restored member does not give out the id of a volume that has moved away") {
  SystemRig rig(49, 2, SystemRig::setup_of(1));
  const NodeBackup backup = back_up_nodes(rig.member(0));
  const std::string id = rig.create(0, "moved");
  move_and_wait(rig, 0, id, 1);
  restore_nodes(rig, 0, backup);
  CHECK_NE(rig.create(0, "new"), id);
}

TEST_CASE("a volume that a restored member lists, though it has moved away") {
  SystemRig rig(50, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "moved");
  const NodeBackup backup = back_up_nodes(rig.member(0));
  move_and_wait(rig, 0, id, 1);
  set_links(rig, 0, 1, false);
  restore_nodes(rig, 0, backup);
  REQUIRE(rig.row_in(0, id) != nullptr);
  size_t owner = 1;
  SUBCASE("does not move on while its owner is silent") {
    const auto moved = rig.ask(0, Management::post("SpVolumeMove/" + id, R"({"to":"m2"})"));
    CHECK_MESSAGE(moved.text.find("'m1' may be the owner") != std::string::npos, moved.text);
  }
  SUBCASE("is found although it goes to a member that has answered already") {
    owner = 2;
    move_and_wait(rig, 1, id, owner);
  }
  set_links(rig, 0, 1, true);
  rig.until([&] { return rig.row_in(0, id) == nullptr; });
  CHECK(rig.row_in(owner, id) != nullptr);
}

TEST_CASE("an outdated volume is not kept under the id of one in a member that is silent") {
  SystemRig rig(51, 3, SystemRig::setup_of(1));
  const std::string older = rig.create(0, "older");
  const NodeBackup backup = back_up_nodes(rig.member(0));
  const std::string newer = rig.create(0, "newer");
  move_and_wait(rig, 0, older, 1);
  move_and_wait(rig, 0, newer, 2);
  set_links(rig, 0, 2, false);
  restore_nodes(rig, 0, backup);
  rig.until([&] { return rig.row_in(0, older) == nullptr; });
  CHECK(rig.row_in(0, newer) == nullptr);
}

TEST_CASE("an outdated volume does not move on while the directory cannot name its owner") {
  SystemRig rig(52, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "moved");
  const NodeBackup backup = back_up_nodes(rig.member(0));
  move_and_wait(rig, 0, id, 1);
  rig.end_member(1);
  restore_nodes(rig, 0, backup);
  // A rebuild empties the member's part of the directory.
  rig.end_member(0);
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 52), "");
  rig.world().run_for(30s);
  const auto moved = rig.ask(0, Management::post("SpVolumeMove/" + id, R"({"to":"m2"})"));
  CHECK_MESSAGE(moved.text.find("'m1' may be the owner") != std::string::npos, moved.text);
}

TEST_CASE("an outdated volume does not follow its host while its owner is silent") {
  SystemRig rig(53, 3, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "moved");
  SystemRig::ok(rig.reassign(2, id, "rw"));
  const NodeBackup backup = back_up_nodes(rig.member(0));
  move_and_wait(rig, 0, id, 1);
  rig.end_member(1);
  rig.hosts[2].kill();
  restore_nodes(rig, 0, backup);
  rig.world().run_for(11min);
  CHECK(rig.row_in(2, id) == nullptr);
  CHECK(rig.map(0).departures.empty());
}

}  // namespace
}  // namespace sp::sim

// What happens to the data, the space and the settings of either member while a move runs.
#include "access/attach/sectors.h"
#include "backup/volumecare/point.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// Each disk set has one copy, on one of two disks.
ClusterSetup setup_with_two_disks() {
  ClusterSetup setup = SystemRig::setup_of(1);
  setup.disks_per_server = 2;
  return setup;
}

void kill_first_disk(SystemRig& rig, size_t i) {
  const auto& server = *rig.member(i).node(1).server;
  rig.member(i).end_server(rig.member(i).node(1), SystemRig::Death::process);
  rig.world().disks().set_dead(server.paths.at(0), true);
  rig.member(i).start_server(rig.member(i).node(1));
  rig.until([&] {
    return !rig.map(i).disks.at(server.disks.at(0)).up &&
           rig.map(i).disk_serves(server.disks.at(1));
  });
}

void accept_loss(SystemRig& rig, size_t i) {
  SystemRig::ok(
      rig.post(i, fmt::format("DiskIgnore/{}", rig.member(i).node(1).server->disks.at(0))));
}

void put_in_plan(SystemRig& rig) {
  SystemRig::ok(rig.post(0, "KV/Create/dr"));
  SystemRig::ok(
      rig.post(0, "KV/Set/dr",
               R"({"set":{"plan.shop":"[plan:shop]\nsites = a b\ngroup.all = volume:disk\n"}})"));
}

bool shows_reason(SystemRig& rig, const char* text) {
  return api::to_json(SystemRig::ok(rig.get(0, "SpVolumesMoving"))).find(text) != std::string::npos;
}

bool is_stalled(SystemRig& rig) {
  const api::Value status = SystemRig::ok(rig.get(0, "SpStatus"));
  return api::to_json(status["warnings"]).find("MOVE-STALLED") != std::string::npos;
}

void until_it_waits_for(SystemRig& rig, const char* text) {
  rig.until([&] { return rig.open_moves().find(text) != std::string::npos; });
  CHECK(shows_reason(rig, text));
}

void fill(SystemRig& rig, size_t host, const std::string& id, uint64_t from, uint64_t to) {
  const std::vector<std::byte> ones(256u << 10, std::byte{1});
  for (uint64_t at = from; at < to; at += ones.size()) {
    bool is_written = false;
    rig.hosts[host].at(id).device->write(at, ones,
                                         [&](const Status& status) { is_written = status.ok(); });
    rig.until([&] { return is_written; });
  }
}

void until_copied(SystemRig& rig, size_t snapshots) {
  rig.until([&] {
    const auto& arrivals = rig.map(1).arrivals;
    return !arrivals.empty() && arrivals.begin()->second.originals.size() == snapshots;
  });
}

// A volume that is copied, and is not handed over until go_on().
class PausedMove {
 public:
  explicit PausedMove(uint64_t seed) : rig(seed, 2, setup_with_two_disks()) {
    disk = rig.use(0, rig.create(0, "disk"));
    rig.verify(disk);
    SystemRig::ok(rig.move(0, disk.id, 1, R"(,"iops":10)"));
    put_in_plan(rig);
    until_it_waits_for(rig, "in the plan 'shop'");
  }
  void go_on() { SystemRig::ok(rig.post(0, "KV/Delete/dr")); }

  SystemRig rig;
  SystemRig::Disk disk;
};

TEST_CASE("a machine that is put into a plan during its move stays, and the status says so") {
  PausedMove move(31);
  CHECK_FALSE(is_stalled(move.rig));
  move.rig.pass(6min);
  CHECK(is_stalled(move.rig));
  CHECK(move.rig.row_in(0, move.disk.id) != nullptr);
  move.go_on();
  move.rig.until_moved(move.disk.id, 1);
  CHECK_FALSE(is_stalled(move.rig));
  move.rig.verify(move.disk);
}

TEST_CASE("new snapshots of a volume do not hide that its move waits") {
  PausedMove move(41);
  for (int minute = 0; minute < 6; ++minute) {
    move.rig.snapshot(0, move.disk, fmt::format(R"({{"name":"minute{}"}})", minute));
    move.rig.pass(1min);
  }
  REQUIRE_GE(move.rig.map(1).arrivals.begin()->second.snapshots.size(), 6);
  CHECK(is_stalled(move.rig));
}

TEST_CASE("the status names a volume that is handed over to a copy that cannot be read") {
  PausedMove move(42);
  SystemRig& rig = move.rig;
  move.go_on();
  rig.until([&] { return rig.is_in_phase(0, map::DeparturePhase::handed_over); });
  rig.net.lost_steps = {"move"};
  kill_first_disk(rig, 1);
  rig.net.lost_steps.clear();
  rig.pass(20s);
  REQUIRE(shows_reason(rig, "cannot be read"));
  const std::string status = api::to_json(SystemRig::ok(rig.get(0, "SpStatus"))["warnings"]);
  CHECK_NE(status.find("disk cannot be used until cluster 'm1' takes over"), std::string::npos);
}

TEST_CASE("a stuck move to another template gives up its place and its attachments") {
  SystemRig rig(45, 2, setup_with_two_disks());
  SystemRig::ok(
      rig.post(0, "PlacementGroupUpdate/second",
               fmt::format(R"({{"addDisks":[{}]}})", rig.member(0).node(1).server->disks.at(1))));
  SystemRig::ok(
      rig.post(0, "VolumeTemplateCreate", R"({"name":"new","placeAll":"second","replication":1})"));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  const std::vector<std::string> stuck{"first", "second", "third"};
  for (const std::string& name : stuck) {
    const std::string id = rig.create(0, name);
    for (const size_t host : {0, 1}) SystemRig::ok(rig.reassign(host, id, "rw"));
    SystemRig::ok(rig.post(0, "SpVolumeMove/" + name, R"({"template":"new"})"));
  }
  SystemRig::ok(rig.post(0, "SpVolumeMove/disk", R"({"template":"new"})"));
  CHECK(shows_reason(rig, "other moves come first"));
  rig.until([&] { return rig.map(0).moves.size() == stuck.size(); });
  rig.verify(disk);
  CHECK(shows_reason(rig, "at several clients"));
  CHECK_NE(api::to_json(SystemRig::ok(rig.get(0, "SpJobs"))).find("at several clients"),
           std::string::npos);
  const VolumeId copy = rig.map(0).moves.begin()->second.copy;
  rig.until([&] {
    return std::ranges::none_of(rig.map(0).attachments,
                                [copy](const auto& row) { return row.second.volume == copy; });
  });
  for (const std::string& name : stuck) SystemRig::ok(rig.reassign(1, name, "detach"));
  rig.until([&] { return rig.map(0).moves.empty(); });
}

TEST_CASE("a move that gave its place to others continues where it was") {
  constexpr uint64_t filled_bytes = 20u << 20;
  SystemRig rig(43, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "large");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  rig.until([&] { return rig.hosts[0].find(id) != nullptr; });
  fill(rig, 0, id, 0, filled_bytes);
  const VolumeId large = rig.row_in(0, id)->id;
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":524288)"));
  const map::MoveId move = rig.map(0).departures.begin()->first;
  const auto position = [&] {
    const auto& positions = departures_of(*rig.active_service(0)).at(move).positions;
    return positions.contains(large) ? positions.at(large) : 0;
  };
  rig.pass(1s);
  rig.until([&] { return position() >= filled_bytes / 2; });

  rig.net.lost_steps = {"move"};
  for (const char* name : {"second", "third"}) SystemRig::ok(rig.move(0, rig.create(0, name), 1));
  rig.net.lost_steps = {"check"};
  rig.pass(2min);
  const uint64_t reached = position();
  REQUIRE_LT(reached, filled_bytes);
  bool starts_again = false;
  SUBCASE("in the same destination") {}
  SUBCASE("unless the destination has restarted, perhaps from a backup") {
    rig.end_member(1);
    rig.start_member(1);
    starts_again = true;
  }
  rig.net.lost_steps.clear();
  rig.until([&] { return position() != reached; });
  CHECK_EQ(position() < reached, starts_again);
  rig.until_moved(id, 1);
}

TEST_CASE("a volume is not handed over to a copy that cannot be read, or that has lost data") {
  PausedMove move(32);
  SystemRig& rig = move.rig;
  kill_first_disk(rig, 1);
  move.go_on();
  rig.pass(30s);
  REQUIRE(rig.row_in(0, move.disk.id) != nullptr);
  CHECK(shows_reason(rig, "too few copies"));

  accept_loss(rig, 1);
  rig.until_at_rest();
  REQUIRE(rig.row_in(0, move.disk.id) != nullptr);
  rig.verify(move.disk);
  SystemRig::ok(rig.move(0, move.disk.id, 1));
  rig.until_moved(move.disk.id, 1);
  rig.verify(move.disk);
}

TEST_CASE("blocks that the source has lost do not arrive with older content") {
  PausedMove move(33);
  SystemRig& rig = move.rig;
  rig.hosts[0].run(move.disk.id, move.disk.book);
  rig.goes_on(move.disk);
  rig.verify(move.disk);
  kill_first_disk(rig, 0);
  SUBCASE("the move is cancelled afterwards") {
    accept_loss(rig, 0);
    move.go_on();
    until_it_waits_for(rig, "was given up");
    SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/disk"));
  }
  SUBCASE("the move is cancelled before the loss is accepted") {
    SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/disk"));
    rig.pass(20s);
    accept_loss(rig, 0);
  }
  // The older content may be the best that is left.
  rig.until_at_rest();
  CHECK(rig.row_in(0, move.disk.id) != nullptr);
  REQUIRE_EQ(rig.map(1).volumes.size(), 1);
  CHECK(rig.map(1).volumes.begin()->second.tags.contains("salvaged"));
}

TEST_CASE("a cancelled move keeps its copy of a snapshot that is lost in another template") {
  SystemRig rig(44, 2, setup_with_two_disks());
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  fill(rig, 0, id, 0, 256u << 10);
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"monday"})"));
  SystemRig::ok(
      rig.post(0, "PlacementGroupUpdate/second",
               fmt::format(R"({{"addDisks":[{}]}})", rig.member(0).node(1).server->disks.at(1))));
  SystemRig::ok(
      rig.post(0, "VolumeTemplateCreate", R"({"name":"new","placeAll":"second","replication":1})"));
  SystemRig::ok(rig.post(0, "SpVolumeMove/disk", R"({"template":"new"})"));
  rig.until([&] { return rig.map(0).moves.empty(); });
  SystemRig::ok(rig.move(0, id, 1, R"(,"template":"work","iops":10)"));
  put_in_plan(rig);
  until_it_waits_for(rig, "in the plan 'shop'");
  kill_first_disk(rig, 0);
  accept_loss(rig, 0);
  SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/disk"));
  rig.until_at_rest();
  REQUIRE_FALSE(rig.map(1).volumes.empty());
  for (const auto& [serial, row] : rig.map(1).volumes) CHECK(row.tags.contains("salvaged"));
}

TEST_CASE("a snapshot does not expire while a move compares the next one with it") {
  SystemRig rig(45, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  for (const char* json : {R"({"name":"first","deleteAfter":5})", "{}", "{}"}) {
    fill(rig, 0, id, 0, 4u << 20);
    SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", json));
  }
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":262144)"));
  until_copied(rig, 1);
  rig.pass(100ms);
  SUBCASE("in one management service") {}
  SUBCASE("over a restart of the management service") {
    rig.net.lost_steps = {"move"};
    rig.member(0).management.end(*rig.active_service(0), SystemRig::Death::process);
    rig.start_member(0);
    rig.pass(3s);
  }
  SystemRig::ok(rig.post(0, "VolumeSnapshot/disk", R"({"name":"late","deleteAfter":2})"));
  rig.pass(8s);
  rig.net.lost_steps.clear();
  CHECK(rig.map(0).find_volume("late") == nullptr);
  CHECK(rig.map(0).find_volume("first") != nullptr);
  until_copied(rig, 2);
  rig.pass(3s);
  CHECK(rig.map(0).find_volume("first") == nullptr);
  rig.until_moved(id, 1);
}

TEST_CASE("a move names only the snapshots that it copies or compares with") {
  SystemRig rig(46, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "disk");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  std::vector<std::string> ids;
  for (int i = 0; i < 4; ++i) {
    fill(rig, 0, id, 0, 2u << 20);
    ids.push_back(
        SystemRig::ok(rig.post(0, "VolumeSnapshot/disk"))["snapshotGlobalId"].text_or_empty());
  }
  SystemRig::ok(rig.move(0, id, 1, R"(,"bw":262144)"));
  until_copied(rig, 2);
  rig.pass(1s);
  CHECK_EQ(api::to_json(SystemRig::ok(rig.get(0, "SpVolumesMoving")).elements().at(0)["needs"]),
           fmt::format(R"(["{}","{}"])", ids[1], ids[2]));
}

TEST_CASE("a volume that shrinks and grows after a loss has zeros behind its former end") {
  constexpr uint64_t size = 8 * limits::object_bytes;
  constexpr uint64_t end = limits::object_bytes / 2;
  bool has_snapshot = false;
  SUBCASE("alone") {}
  SUBCASE("with a snapshot") { has_snapshot = true; }
  // The new end is in the middle of an object of each disk.
  for (const uint64_t end_object : {1, 2}) {
    SystemRig rig(37, 1, setup_with_two_disks(), false);
    const std::string id = rig.create(0, "disk");
    SystemRig::ok(rig.reassign(0, id, "rw"));
    client::BlockDevice& device = *rig.hosts[0].at(id).device;
    const auto unreadable_from = [&](uint64_t offset) {
      size_t count = 0;
      std::vector<std::byte> data(limits::block_bytes);
      for (; offset < size; offset += end) {
        std::optional<bool> is_read;
        device.read(offset, data, [&](const Status& status) { is_read = status.ok(); });
        rig.until([&] { return is_read.has_value(); });
        count += is_read == true ? 0 : 1;
      }
      return count;
    };
    if (has_snapshot) SystemRig::ok(rig.post(0, "VolumeSnapshot/disk"));
    kill_first_disk(rig, 0);
    accept_loss(rig, 0);
    const uint64_t smaller = end_object * limits::object_bytes + end;
    REQUIRE_GT(unreadable_from(smaller), 0);
    const size_t before_end = unreadable_from(0) - unreadable_from(smaller);
    for (const uint64_t bytes : {smaller, size}) {
      SystemRig::ok(
          rig.post(0, "VolumeUpdate/disk", fmt::format(R"({{"size":{},"shrinkOk":true}})", bytes)));
      rig.until([&] { return device.size_bytes() == bytes; });
    }
    CHECK_EQ(unreadable_from(smaller), 0);
    CHECK_EQ(unreadable_from(0), before_end);
  }
}

TEST_CASE("VolumeCare learns which snapshots an accepted loss concerns") {
  SystemRig rig(38, 1, setup_with_two_disks(), false);
  rig.create(0, "old");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/old", R"({"name":"before"})"));
  kill_first_disk(rig, 0);
  accept_loss(rig, 0);
  rig.pass(1s);
  rig.create(0, "new");
  SystemRig::ok(rig.post(0, "VolumeSnapshot/old", R"({"name":"after"})"));
  SystemRig::ok(rig.post(0, "VolumeSnapshot/new", R"({"name":"apart"})"));
  Management::Call list = Management::get("SnapshotsList");
  list.json = fmt::format(R"({{"members":["{}"]}})", fmt::join(care::row_members(), R"(",")"));
  const api::Value rows = SystemRig::ok(rig.call(0, list));
  std::string found;
  for (const api::Value& value : rows.elements()) {
    const care::Row row = care::row_of(value);
    found += fmt::format("{} {:d}{:d}; ", row.name, row.older_than_loss, row.stands_on_loss);
  }
  CHECK_EQ(found, "before 11; after 01; apart 00; ");
}

TEST_CASE("a copy that waits for a disk is reported") {
  SystemRig rig(36, 2, setup_with_two_disks());
  const auto disk = rig.use(0, rig.create(0, "disk"));
  rig.verify(disk);
  SystemRig::ok(rig.move(0, disk.id, 1, R"(,"iops":1)"));
  rig.pass(2s);
  kill_first_disk(rig, 1);
  rig.pass(6min);
  CHECK(is_stalled(rig));
}

TEST_CASE("snapshots that wait for their move keep no other one from expiring") {
  SystemRig rig(37, 2, SystemRig::setup_of(1));
  rig.create(0, "disk");
  constexpr int moving = 10;
  for (int i = 0; i <= moving; ++i)
    SystemRig::ok(
        rig.post(0, "VolumeSnapshot/disk", fmt::format(R"({{"name":"s{}","deleteAfter":60}})", i)));
  rig.net.lost_steps = {"move"};
  for (int i = 0; i < moving; ++i)
    SystemRig::ok(rig.post(0, fmt::format("SnapshotMoveToRemote/s{}", i), R"({"cluster":"m1"})"));
  rig.until([&] { return rig.map(0).find_volume(fmt::format("s{}", moving)) == nullptr; });
  CHECK_EQ(rig.map(0).departures.size(), moving);
}

TEST_CASE("a move goes on when the destination gets a new key and its beacon is out of reach") {
  PausedMove move(35);
  SystemRig& rig = move.rig;
  const std::string &from = rig.member(0).node(1).ip, &to = rig.member(1).node(1).ip;
  for (int round = 0; round < 6; ++round) {
    rig.world().net().set_port(from, to, 4100, false);
    rig.world().net().reset_connections(from, to);
    SystemRig::ok(rig.post(1, "SpNodeRotateKey/1"));
    rig.pass(25s + round * 300ms);
    rig.world().net().set_port(from, to, 4100, true);
    rig.pass(40s);
    until_it_waits_for(rig, "in the plan");
  }
  move.go_on();
  rig.until_moved(move.disk.id, 1);
  rig.verify(move.disk);
}

TEST_CASE("a move is refused if it does not fit beside the moves that have begun") {
  SystemRig rig(34, 2, SystemRig::setup_of(1));
  const std::string first = rig.create(0, "first"), second = rig.create(0, "second");
  const std::string filler = rig.create(1, "filler");
  constexpr uint64_t each = 4u << 20, step = 256u << 10;
  for (const std::string& id : {first, second}) {
    SystemRig::ok(rig.reassign(0, id, "rw"));
    fill(rig, 0, id, 0, each);
  }
  SystemRig::ok(rig.reassign(1, filler, "rw"));
  uint64_t filled = 0;
  for (; rig.move(0, first, 1, R"(,"dryRun":true)").ok(); filled += step) {
    fill(rig, 1, filler, filled, filled + step);
    rig.pass(200ms);
  }
  bool is_discarded = false;
  rig.hosts[1].at(filler).device->discard(
      0, each / 2, [&](const Status& status) { is_discarded = status.ok(); });
  rig.until([&] { return is_discarded; });
  rig.pass(5s);

  SystemRig::ok(rig.move(0, first, 1, R"(,"iops":1)"));
  CHECK_NE(rig.move(0, second, 1).text.find("not enough free space"), std::string::npos);
  SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/first"));
  rig.until_at_rest();
  rig.pass(5s);
  SystemRig::ok(rig.move(0, second, 1));
  rig.until_moved(second, 1);
}

TEST_CASE("a volume from before feature level 8 keeps its large sectors in another member") {
  map::Map source;
  source.cluster.feature_level = map::level_of_systems;
  source.eras[1] = {.number = 1, .index = 500, .begun_ms = 2000};
  source.volumes[1] = {.id = 1, .created_ms = 1000};
  source.volumes[2] = {.id = 2, .created_ms = 3000};
  source.volumes[3] = {.id = 3, .created_ms = 1000, .tags = {{"sector-size", "512"}}};
  for (const map::MovedRow& row : map::manifest_of(source, {.volumes = {1, 2, 3}}, {}).rows) {
    const map::Volume arrived{.created_ms = row.created_ms, .tags = row.tags, .moves = row.moves};
    CHECK_EQ(attach::sector_bytes_of(source, arrived),
             attach::sector_bytes_of(source, source.volumes.at(row.serial)));
  }
}

}  // namespace
}  // namespace sp::sim

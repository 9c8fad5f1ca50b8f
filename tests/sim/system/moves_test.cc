// Moves between members, step by step.
#include "platform/crypto/keys.h"
#include "sim/fault/rebirth.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;
using Phase = map::DeparturePhase;

constexpr char of_machine[] = R"(,"tags":{"cvm":"7"})";

TEST_CASE("a machine in use moves with its snapshots, names and ids, and comes back") {
  SystemRig rig(1, 3);
  const auto root = rig.use(0, rig.create(0, "root", of_machine));
  const auto data = rig.use(2, rig.create(0, "data", of_machine));
  const std::string other = rig.create(0, "other");
  std::vector<SystemRig::Snapshot> snapshots;
  for (int i = 0; i < 3; ++i) {
    snapshots.push_back(
        rig.snapshot(0, root, fmt::format(R"({{"name":"s{}","deleteAfter":9000}})", i)));
    rig.goes_on(root);
  }
  const api::Value before = rig.ok(rig.get(0, "Snapshot/s1")).elements().at(0);

  for (const size_t to : {1, 2, 0}) {
    CHECK_EQ(rig.ok(rig.move(1, "root", to))["volumes"].elements().size(), 2);
    snapshots.push_back(rig.snapshot(1, data));
    rig.ok(rig.post(2, "MultiCluster/VolumeUpdate/data", R"({"sizeAdd":4194304})"));
    rig.until_moved(root.id, to);
    CHECK(rig.row_in(to, data.id) != nullptr);
    for (size_t i = 0; i < rig.size(); ++i) {
      CHECK_EQ(rig.map(i).volumes.size(), (i == 0 ? 1 : 0) + (i == to ? 2 + snapshots.size() : 0));
      const api::Value after =
          rig.ok(rig.get(i, "MultiCluster/Snapshot/" + snapshots[1].id)).elements().at(0);
      for (const char* member :
           {"name", "globalId", "onVolume", "parentName", "creationTimestamp", "targetDeleteDate"})
        CHECK_EQ(after[member].text_or_empty(), before[member].text_or_empty());
    }
    rig.goes_on(root);
    rig.goes_on(data);
  }
  CHECK(rig.row_in(0, other) != nullptr);
  CHECK_EQ(rig.hosts[2].at(data.id).device->size_bytes(), 44u << 20);
  for (const auto& snapshot : snapshots) rig.verify(snapshot);
  rig.verify(root);
  rig.verify(data);
}

TEST_CASE("a move that cannot succeed is refused, and changes nothing") {
  SystemRig rig(2, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  const auto refused = [&](const std::string& more, const char* why) {
    const std::string text = rig.move(0, disk.id, 1, more).text;
    CHECK_MESSAGE(text.find(why) != std::string::npos, text);
    CHECK_EQ(rig.open_moves(), "");
    CHECK(rig.map(1).client_hosts.empty());
  };
  rig.ok(rig.post(0, "KV/Create/dr"));
  rig.ok(
      rig.post(0, "KV/Set/dr",
               R"({"set":{"plan.shop":"[plan:shop]\nsites = a b\ngroup.all = volume:disk\n"}})"));
  refused("", "in the plan 'shop'");
  rig.ok(rig.post(0, "KV/Delete/dr"));
  refused(R"(,"template":"fast")", "no template 'fast'");
  rig.create(1, "disk", "", "");
  refused("", "'disk' is in use");
  rig.ok(rig.post(1, "VolumeUpdate/disk", R"({"rename":"filler"})"));
  rig.ok(rig.post(0, "SpTenantCreate", R"({"name":"acme"})"));
  rig.ok(rig.post(0, "SpVolumeSetTenant/disk", R"({"tenant":"acme"})"));
  refused("", "no tenant 'acme'");
  rig.ok(rig.post(1, "SpTenantCreate", R"({"name":"acme"})"));
  rig.ok(rig.post(0, "VolumeUpdate/disk", R"({"tags":{"cvm":"7"}})"));
  rig.ok(rig.post(1, "VolumeUpdate/filler", R"({"tags":{"cvm":"7"}})"));
  // The virtual machines of two owners stay two. Those of one owner would become one.
  rig.ok(rig.move(0, disk.id, 1, R"(,"dryRun":true)"));
  rig.ok(rig.post(0, "SpVolumeSetTenant/disk", R"({"tenant":"","keepAccess":true})"));
  refused("", "would become one virtual machine cvm=7");
  rig.ok(rig.post(1, "VolumeUpdate/filler", R"({"tags":{"cvm":"8"}})"));

  rig.ok(rig.reassign(1, "filler", "rw"));
  client::BlockDevice& filler = *rig.hosts[1].devices.begin()->second.device;
  const std::vector<std::byte> ones(256u << 10, std::byte{1});
  for (uint64_t at = 0; rig.move(0, disk.id, 1, R"(,"dryRun":true)").ok(); at += ones.size()) {
    bool is_written = false;
    filler.write(at, ones, [&](const Status& status) { is_written = status.ok(); });
    rig.until([&] { return is_written; });
    rig.pass(200ms);
  }
  refused("", "not enough free space");
}

TEST_CASE("a move is cancelled by hand or by a driver, and a snapshot moves alone") {
  SystemRig rig(3, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk);
  rig.ok(rig.move(0, disk.id, 1, R"(,"bw":4096)"));
  rig.until([&] { return !rig.map(1).volumes.empty(); });
  CHECK(rig.ok(rig.get(1, "VolumesList")).elements().empty());
  rig.ok(rig.post(1, "MultiCluster/SpVolumeMoveCancel/disk"));
  rig.until_at_rest();
  CHECK(rig.map(1).volumes.empty());

  CHECK_EQ(rig.post(1, "MultiCluster/VolumeAcquire/disk").error, "busy");
  rig.ok(rig.post(0, "SnapshotMoveToRemote/" + taken.id, R"({"cluster":"m1"})"));
  rig.until_moved(taken.id, 1);
  rig.verify(taken);
  rig.verify(disk);

  rig.ok(rig.post(1, "MultiCluster/VolumeAcquire/disk", R"({"onRemoteAttached":"detachForce"})"));
  rig.until_moved(disk.id, 1);
  CHECK(rig.map(1).attachments.empty());
  rig.ok(rig.move(0, disk.id, 0, R"(,"bw":4096)"));
  rig.ok(rig.post(0, "MultiCluster/VolumeRevert/disk",
                  fmt::format(R"({{"toSnapshot":"{}"}})", taken.id)));
  rig.until_moved(disk.id, 1);
  rig.ok(rig.move(0, disk.id, 0, R"(,"bw":4096)"));
  rig.ok(rig.post(0, "MultiCluster/VolumeDelete/disk"));
  rig.until_at_rest();
  CHECK(rig.map(0).volumes.empty());
}

TEST_CASE("VolumeAcquire fences the old host, also if the volume is moving or here already") {
  SystemRig rig(11, 2, SystemRig::setup_of(1));
  const auto root = rig.use(0, rig.create(0, "root", of_machine));
  const auto data = rig.use(0, rig.create(0, "data", of_machine));
  const std::string by_force = R"({"onRemoteAttached":"detachForce"})";
  rig.ok(rig.post(1, "MultiCluster/VolumeAcquire/root", by_force));
  CHECK_EQ(rig.post(1, "MultiCluster/VolumeAcquire/data").error, "busy");
  rig.ok(rig.post(1, "MultiCluster/VolumeAcquire/data", by_force));
  rig.until_moved(root.id, 1);
  CHECK_EQ(rig.hosts[0].taken_away, 2);

  rig.ok(rig.reassign(0, data.id, "rw"));
  rig.ok(rig.post(1, "MultiCluster/VolumeAcquire/data"));
  CHECK_EQ(rig.map(1).attachments.size(), 1);
  rig.ok(rig.post(1, "MultiCluster/VolumeAcquire/data", by_force));
  CHECK(rig.map(1).attachments.empty());
}

TEST_CASE("a snapshot that is deleted while it is copied leaves nothing in the copy") {
  SystemRig rig(4, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(0, rig.create(0, "disk"));
  rig.verify(disk);
  const auto good = rig.snapshot(0, disk, R"({"name":"good"})");
  rig.ok(rig.post(0, "VolumeCreate", R"({"name":"kept","parent":"good"})"));
  // The same blocks get other content, which is rolled back.
  const std::vector<std::byte> ones(limits::block_bytes, std::byte{1});
  for (const uint64_t block : rig.member(0).history.blocks(disk.book)) {
    bool is_written = false;
    rig.hosts[0].at(disk.id).device->write(block * ones.size(), ones,
                                           [&](const Status&) { is_written = true; });
    rig.until([&] { return is_written; });
  }
  rig.snapshot(0, disk, R"({"name":"bad"})");
  rig.ok(rig.reassign(0, disk.id, "detach"));
  rig.ok(rig.post(0, "VolumeRevert/disk", R"({"toSnapshot":"good"})"));
  const VolumeId bad = rig.map(0).find_volume("bad")->id;

  rig.ok(rig.move(0, disk.id, 1, R"(,"iops":10)"));
  rig.until([&] {
    return !rig.map(1).arrivals.empty() &&
           rig.map(1).arrivals.begin()->second.targets == std::vector{bad};
  });
  rig.pass(500ms);
  rig.ok(rig.post(0, "SnapshotDelete/bad"));
  rig.until_moved(disk.id, 1);
  rig.ok(rig.reassign(0, disk.id, "rw"));
  rig.verify(disk);
  rig.verify(good);
  CHECK(rig.map(0).find_volume("kept") != nullptr);
}

TEST_CASE("a host that sleeps through two moves goes on, unless it was detached") {
  SystemRig rig(5, 3);
  const auto kept = rig.use(0, rig.create(0, "kept", of_machine));
  const auto lost = rig.use(0, rig.create(0, "lost", of_machine));
  rig.hosts[0].process.pause(40s);
  rig.pass(8s);
  for (const size_t to : {1, 2}) {
    rig.ok(rig.move(0, kept.id, to));
    rig.until([&] { return rig.row_in(to, kept.id) != nullptr; });
  }
  rig.ok(rig.reassign(2, lost.id, "rw", R"(,"force":true)"));
  REQUIRE(rig.hosts[0].process.paused());
  rig.until([&] { return rig.hosts[0].taken_away == 1; });
  rig.goes_on(kept);
  rig.until_at_rest();
  rig.verify(kept);
  rig.verify(SystemRig::Disk{lost.id, lost.book, 2});
}

TEST_CASE("a volume arrives only when a server that lags has stopped serving it") {
  // One seed may miss the moment in which both members would serve.
  for (const uint64_t seed : {6, 7, 8}) {
    SystemRig rig(seed, 2);
    const auto disk = rig.use(1, rig.create(0, "disk"));
    rig.ok(rig.move(0, disk.id, 1));
    rig.until([&] { return rig.is_in_phase(0, Phase::held); });
    rig.until([&] { return rig.map(1).find_volume("disk") != nullptr; });
    rig.member(0).node(3).server->host->pause(900ms);
    rig.until([&] { return rig.is_in_phase(0, Phase::handed_over); });
    rig.ok(rig.get(1, "MultiCluster/Volume/disk"));
    rig.until_moved(disk.id, 1);
    rig.verify(disk);
  }
}

TEST_CASE("writes go on when the destination hangs during the hold") {
  SystemRig rig(7, 2);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  rig.ok(rig.move(0, disk.id, 1));
  rig.until([&] { return rig.is_in_phase(0, Phase::held); });
  rig.active_service(1)->host->pause(900ms);
  rig.until([&] { return rig.is_in_phase(0, Phase::copying); });
  CHECK(rig.active_service(1)->host->paused());
  rig.until_moved(disk.id, 1);
  rig.verify(disk);
}

TEST_CASE("after the hand-over, a volume waits for its destination and cannot be taken back") {
  SystemRig rig(8, 3);
  const auto disk = rig.use(2, rig.create(0, "disk"));
  rig.ok(rig.move(0, disk.id, 1));
  rig.until([&] { return rig.is_in_phase(0, Phase::handed_over); });
  const map::MoveId id = rig.map(0).departures.begin()->first;
  rig.end_member(1);
  std::optional<Result<uint64_t>> cancelled;
  rig.active_service(0)->service->member().command(
      map::CancelDeparture{id}, [&](Result<uint64_t> index) { cancelled = std::move(index); });
  rig.pass(8s);
  REQUIRE((cancelled && !cancelled->ok()));
  CHECK_EQ(rig.get(2, "MultiCluster/Volume/disk").error, "clusterUnreachable");
  const auto move_waits = [&rig] {
    return api::to_json(rig.ok(rig.get(0, "SpStatus"))).find("MOVE-WAITS") != std::string::npos;
  };
  CHECK(move_waits());

  SUBCASE("it comes back") {
    rig.start_member(1);
    rig.until_moved(disk.id, 1);
    for (int tries = 0; tries < 10 && move_waits(); ++tries) rig.pass(1s);
    CHECK_FALSE(move_waits());
    rig.goes_on(disk);
    rig.verify(disk);
  }
  SUBCASE("it is forgotten") {
    rig.ok(rig.post(0, "SpSystemForget/m1"));
    rig.until([&] { return rig.hosts[2].taken_away == 1; });
    const api::Value row = rig.ok(rig.get(2, "MultiCluster/Snapshot/disk")).elements().at(0);
    CHECK_EQ(row["tags"]["salvaged"].text_or_empty(), "complete");
    rig.ok(rig.post(0, "VolumeCreate", R"({"name":"again","parent":"disk"})"));
    const std::string again = "~" + api::global_id(rig.map(0), rig.map(0).find_volume("again")->id);
    rig.ok(rig.reassign(2, again, "rw"));
    rig.verify(SystemRig::Disk{again, disk.book, 2});
  }
}

TEST_CASE("a destination keeps its copy while the source is down, and when that is forgotten") {
  SystemRig rig(10, 2, SystemRig::setup_of(1));
  const auto disk = rig.use(1, rig.create(0, "disk"));
  rig.verify(disk);
  rig.ok(rig.move(0, disk.id, 1));
  REQUIRE(rig.world().run_until([&] { return rig.is_in_phase(0, Phase::handed_over); }, 60s));
  rig.end_member(0);
  rig.pass(70s);
  REQUIRE(rig.map(1).arrivals.begin()->second.phase == map::ArrivalPhase::expected);

  SUBCASE("it comes back") {
    rig.start_member(0);
    rig.until_moved(disk.id, 1);
    rig.verify(disk);
  }
  SUBCASE("it is forgotten") {
    rig.ok(rig.post(1, "SpSystemForget/simulated"));
    rig.until([&] { return rig.hosts[1].devices.empty(); });
    const map::Volume& kept = *rig.map(1).find_volume("disk");
    CHECK_EQ(kept.tags.at("salvaged"), "complete");
    const std::string id = "~" + api::global_id(rig.map(1), kept.id);
    CHECK_NE(id, disk.id);  // the source may start again
    rig.ok(rig.reassign(1, id, "ro", "", "snapshot"));
    rig.verify(SystemRig::Disk{id, disk.book, 1});
  }
}

TEST_CASE("a rebuilt source serves nothing until the destination has answered") {
  SystemRig rig(9, 2);
  const auto disk = rig.use(0, rig.create(0, "disk"));
  rig.verify(disk);
  rig.ok(rig.move(0, disk.id, 1));
  size_t owner = 0;
  SUBCASE("it has arrived") { owner = 1; }
  SUBCASE("it was not handed over") { owner = 0; }
  rig.until([&] {
    return owner == 1 ? rig.row_in(1, disk.id) != nullptr : rig.is_in_phase(0, Phase::held);
  });
  rig.end_member(0);
  rig.end_member(1, SystemRig::Death::process);
  rig.hosts[0].kill();
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9), "");
  rig.hosts[0].start();
  rig.until([&] { return rig.hosts[0].find(disk.id) != nullptr; });
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);
  rig.hosts[0].run(disk.id, disk.book);
  rig.pass(10s);
  CHECK_EQ(rig.hosts[0].at(disk.id).work->completed(), 0);

  rig.start_member(1);
  rig.until([&] { return rig.map(0).departures.empty(); });
  // Else an Arrive that is still on its way would create a second owner.
  REQUIRE(rig.map(1).arrivals.begin()->second.phase != map::ArrivalPhase::expected);
  rig.until_moved(disk.id, owner);
  CHECK(rig.map(1 - owner).volumes.empty());
  rig.goes_on(disk);
  rig.verify(disk);
}

TEST_CASE("a volume in doubt is not served again when its destination is forgotten") {
  SystemRig rig(9, 2);
  const auto disk = rig.use(0, rig.create(0, "disk"));
  rig.snapshot(0, disk, R"({"name":"taken"})");
  SystemRig::ok(rig.move(0, disk.id, 1));
  const map::Map saved = rig.map(0);
  rig.until_moved(disk.id, 1);
  rig.end_member(0);
  rig.end_member(1);
  rig.hosts[0].kill();
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 9, &saved), "");
  rig.world().run_for(30s);
  REQUIRE_EQ(rig.map(0).departures.size(), 1);
  REQUIRE(rig.map(0).departures.begin()->second.is_in_doubt);

  SystemRig::ok(rig.post(0, "SpSystemForget/m1"));
  CHECK(rig.map(0).attachments.empty());
  CHECK(SystemRig::ok(rig.get(0, "VolumesList")).elements().empty());
  const api::Value kept = SystemRig::ok(rig.get(0, "SnapshotsList"));
  CHECK_EQ(kept.elements().size(), 2);
  for (const api::Value& row : kept.elements())
    CHECK_EQ(row["tags"]["salvaged"].text_or_empty(), "doubtful");
}

TEST_CASE("a move from a member that encrypts its disks to one that does not is refused") {
  SystemRig rig(11, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "secret");
  const auto encrypt = [&rig](size_t i) {
    const crypto::KeyPair key(crypto::Key{std::byte{7}});
    SystemRig::ok(rig.post(i, "SpRecoveryKeySet",
                           fmt::format(R"({{"publicKey":"{}"}})", key.public_key().text())));
    SystemRig::ok(rig.post(i, "SpEncryptionSet", R"({"all":true,"paused":true})"));
  };
  encrypt(0);
  const SystemRig::Answer refused = rig.move(0, id, 1, R"(,"dryRun":true)");
  CHECK_MESSAGE(refused.text.find("sp-encrypt start --all") != std::string::npos, refused.text);
  encrypt(1);  // and no disk is converted yet
  CHECK_EQ(rig.move(0, id, 1).error, "operationRefused");
  SystemRig::ok(rig.move(0, id, 1, R"(,"allowWeaker":true)"));
  rig.until_moved(id, 1);
}

TEST_CASE("a source that is rebuilt from a state before the move does not keep the volume") {
  SystemRig rig(13, 2);
  const auto disk = rig.use(1, rig.create(0, "disk"));
  const auto taken = rig.snapshot(0, disk, R"({"name":"taken","tags":{"a":"b"}})");
  const auto stayed = rig.use(1, rig.create(0, "stayed"));
  const map::Map saved = rig.map(0);
  SystemRig::ok(rig.move(0, disk.id, 1));
  rig.until_moved(disk.id, 1);
  rig.verify(stayed);
  rig.end_member(0);
  rig.hosts[0].kill();
  REQUIRE_EQ(rebuild_stopped(rig.member(0), 13, &saved), "");
  // Until the owner has answered, two members have the volume.
  REQUIRE(rig.world().run_until(
      [&] { return rig.map(0).index != 0 && rig.row_in(0, disk.id) == nullptr; }, 60s));
  rig.world().run_for(3s);
  CHECK(rig.row_in(0, taken.id) == nullptr);
  CHECK(rig.row_in(0, stayed.id) != nullptr);
  CHECK_EQ(SystemRig::ok(rig.get(0, "MultiCluster/VolumesList")).elements().size(), 2);
  const api::Value kept = SystemRig::ok(rig.get(0, "SnapshotsList"));
  REQUIRE_EQ(kept.elements().size(), 2);
  for (const api::Value& row : kept.elements()) {
    CHECK_EQ(row["tags"]["salvaged"].text_or_empty(), "outdated");
    SystemRig::ok(rig.post(0, "SnapshotDelete/" + row["name"].text_or_empty()));
  }
  rig.goes_on(disk);
  rig.verify(disk);
}

TEST_CASE("a machine follows its host after ten minutes, unless somebody has said no") {
  SystemRig rig(12, 2, SystemRig::setup_of(1));
  const auto attach = [&](size_t host, const std::string& id, const char* more = "") {
    SystemRig::ok(rig.reassign(host, id, "rw", more));
    return id;
  };
  const std::string root = attach(1, rig.create(0, "root", of_machine));
  rig.world().run_for(20s);
  const std::string data = attach(1, rig.create(0, "data", of_machine));
  const std::string idle = rig.create(0, "idle", of_machine);
  const char* const of_other = R"(,"tags":{"cvm":"8"})";
  const std::vector<std::string> staying{
      attach(1, rig.create(0, "exported"), R"(,"mcMode":"export")"),
      attach(1, rig.create(0, "tagged", R"(,"tags":{"sp-stay":"yes"})")),
      attach(1, rig.create(0, "there", of_other)), attach(0, rig.create(0, "here", of_other)),
      attach(1, rig.create(0, "cancelled"))};
  // Each of these two would merge with a stranger, and only the first member allows that.
  SystemRig::ok(rig.post(0, "KV/Set/sp-settings", R"({"set":{"safeguards":"warn"}})"));
  const std::string merging = attach(1, rig.create(0, "merging", R"(,"tags":{"cvm":"9"})"));
  rig.create(1, "stranger", R"(,"tags":{"cvm":"9"})");
  const std::string guarded = attach(0, rig.create(1, "guarded", R"(,"tags":{"cvm":"10"})"));
  rig.create(0, "namesake", R"(,"tags":{"cvm":"10"})");
  SystemRig::ok(rig.move(0, staying.back(), 1));
  SystemRig::ok(rig.post(0, "SpVolumeMoveCancel/cancelled"));
  rig.world().run_for(590s);
  CHECK_EQ(rig.map(1).volumes.size(), 2);
  rig.until_moved(root, 1);
  CHECK((rig.row_in(1, data) != nullptr && rig.row_in(1, idle) != nullptr));
  rig.world().run_for(30s);
  for (const std::string& id : staying) CHECK(rig.row_in(0, id) != nullptr);
  CHECK((rig.row_in(1, merging) != nullptr && rig.row_in(1, guarded) != nullptr));
  CHECK(rig.map(0).buckets.at("sp-safeguards").pairs.begin()->first.starts_with("warned"));
  CHECK(rig.map(1).buckets.at("sp-safeguards").pairs.begin()->first.starts_with("stayed"));
}

}  // namespace
}  // namespace sp::sim

// Disks that fail, are silent or slow are taken out of use, tested, and come back.
#include "rig.h"

namespace sp::sim {
namespace {

ClusterOptions hasty() {
  ClusterOptions options = quiet();
  options.serve.disk_haste = 50;
  return options;
}

map::Trial trial(Rig& rig, DiskId disk) {
  const auto& rows = rig.control.map().disk_care;
  const auto row = rows.find(disk);
  return row == rows.end() ? map::Trial::none : row->second.trial;
}

bool is_back(Rig& rig, DiskId disk) {
  return trial(rig, disk) == map::Trial::none && rig.control.map().disks.at(disk).up;
}

io::SimDiskOptions slow() {
  io::SimDiskOptions options;
  options.latency_base = milliseconds(100);
  options.flush_base = milliseconds(100);
  return options;
}

}  // namespace

TEST_CASE("a disk that failed one write is opened anew and comes back by itself") {
  Rig rig(hasty());
  REQUIRE(rig.write(1, 11).ok());
  const DiskId disk = rig.servers[1].disks[0];
  rig.world.disks().fail_next(rig.servers[1].paths[0], io::SimDisks::Kind::write);
  // The hasty test of the disk can begin before this write has ended.
  const Buffer data = Buffer::allocate(limits::block_bytes);
  encode_stamp(data.mutable_bytes(), {rig.clients[0].volume_id, 1}, 12);
  bool is_written = false;
  rig.clients[0].volume->write(limits::block_bytes, data.bytes(),
                               [&](const Status& status) { is_written = status.ok(); });
  REQUIRE(rig.world.run_until([&] { return trial(rig, disk) == map::Trial::out; }, seconds(5)));
  REQUIRE(rig.world.run_until([&] { return is_written && is_back(rig, disk); }, seconds(30)));
  CHECK_EQ(rig.control.map().disk_care.at(disk).times_out, 1);
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(30)));
  CHECK_EQ(rig.content(1), 12);
  rig.same_copies();
}

TEST_CASE("a primary's disk that answers nothing is taken out, and others answer meanwhile") {
  Rig rig(hasty());
  REQUIRE(rig.write(1, 11).ok());
  const DiskId disk = rig.servers[0].disks[0];
  rig.world.disks().stall(rig.servers[0].paths[0], seconds(60));
  CHECK_EQ(rig.content(1), 11);
  CHECK(trial(rig, disk) == map::Trial::out);
  REQUIRE(rig.write(1, 12).ok());
  REQUIRE(rig.world.run_until([&] { return is_back(rig, disk); }, seconds(90)));
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(30)));
  rig.same_copies();
}

TEST_CASE("a slow disk with nothing to do is noticed, and comes back when it is well") {
  Rig rig(hasty());
  const DiskId disk = rig.servers[2].disks[0];
  rig.world.disks().set_options(rig.servers[2].paths[0], slow());
  REQUIRE(rig.world.run_until([&] { return trial(rig, disk) == map::Trial::out; }, seconds(30)));
  CHECK(rig.control.map().disks.at(disk).failure.find("slow") != std::string::npos);
  rig.world.run_for(milliseconds(500));
  CHECK_FALSE(is_back(rig, disk));
  rig.world.disks().set_options(rig.servers[2].paths[0], {});
  REQUIRE(rig.world.run_until([&] { return is_back(rig, disk); }, seconds(60)));
}

TEST_CASE("a dead disk with nothing to do is noticed") {
  Rig rig(hasty());
  rig.world.run_for(seconds(3));  // its copy of the state is written
  const DiskId disk = rig.servers[2].disks[0];
  rig.world.disks().set_dead(rig.servers[2].paths[0], true);
  REQUIRE(rig.world.run_until([&] { return trial(rig, disk) == map::Trial::out; }, seconds(30)));
  CHECK(rig.control.map().disks.at(disk).failure.find("fails reads") != std::string::npos);
}

TEST_CASE("an idle disk that is unplugged and plugged in again is opened again and comes back") {
  Rig rig(hasty());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(seconds(3));  // its copy of the state is written
  const DiskId disk = rig.servers[2].disks[0];
  const std::string& path = rig.servers[2].paths[0];
  io::SimDisks& media = rig.world.disks();
  std::vector<std::byte> content(media.size_bytes(path));
  media.peek(path, 0, content);
  media.remove(path);
  REQUIRE(media.add(path, content.size()).ok());
  media.poke(path, 0, content);
  REQUIRE(rig.world.run_until([&] { return trial(rig, disk) == map::Trial::out; }, seconds(30)));
  REQUIRE(rig.world.run_until([&] { return is_back(rig, disk) && rig.settled(); }, seconds(30)));
  rig.same_copies();
}

TEST_CASE("a disk that a set needs to take writes stays in use, however slow") {
  Rig rig(hasty());
  REQUIRE(rig.write(1, 11).ok());
  rig.end_server(rig.servers[2], Death::power);
  REQUIRE(rig.world.run_until(
      [&] { return rig.control.map().sets.begin()->second.acting.size() == 2; }, seconds(10)));
  const DiskId disk = rig.servers[1].disks[0];
  rig.world.disks().set_options(rig.servers[1].paths[0], slow());
  rig.world.run_for(seconds(20));
  CHECK(rig.control.map().disks.at(disk).up);
  const auto report = rig.servers[1].server->make_report();
  REQUIRE_EQ(report.news.disks.size(), 1);
  CHECK_GT(report.news.disks[0].latency_us, 50'000);
  CHECK(report.news.disks[0].verdict.fault.starts_with("it is slow"));
  CHECK(report.news.disks[0].verdict.why_kept.find("needs it") != std::string::npos);
  REQUIRE(rig.write(1, 12).ok());
}

TEST_CASE("a dead disk is retired after its tests, and stays so when its server starts anew") {
  Rig rig(hasty());
  REQUIRE(rig.write(1, 11).ok());
  const DiskId disk = rig.servers[1].disks[0];
  rig.world.disks().set_dead(rig.servers[1].paths[0], true);
  REQUIRE(rig.write(1, 12).ok());
  REQUIRE(
      rig.world.run_until([&] { return trial(rig, disk) == map::Trial::retired; }, seconds(60)));
  rig.world.disks().set_dead(rig.servers[1].paths[0], false);
  rig.end_server(rig.servers[1], Death::process);
  rig.start_server(rig.servers[1]);
  rig.world.run_for(seconds(10));
  CHECK(trial(rig, disk) == map::Trial::retired);
  CHECK_FALSE(rig.control.map().disks.at(disk).up);
  bool done = false;
  map::CareForDisk retest;
  retest.disk = disk;
  retest.test = true;
  rig.servers[0].member->command(retest, [&done](const Result<uint64_t>& result) {
    REQUIRE(result.ok());
    done = true;
  });
  REQUIRE(rig.world.run_until([&] { return done && is_back(rig, disk); }, seconds(30)));
  REQUIRE(rig.world.run_until([&] { return rig.settled(); }, seconds(30)));
  rig.same_copies();
}

}  // namespace sp::sim

// Blocks of which no copy can be read, and devices of which nothing can.
#include "rig.h"

namespace sp::sim {
namespace {

// Each copy that was asked for the block asked the others for it, to mend its own, and so on.
TEST_CASE(
    "a block that is damaged on every copy is an error, and no storm of copies asking each other") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  REQUIRE(rig.write(2, 12).ok());
  rig.world.run_for(seconds(1));
  const ObjectId object{rig.clients[0].volume_id, 0};
  for (auto& process : rig.servers) {
    for (const std::string& path : process.paths) {
      for (const DiskId disk : process.server->disks()) {
        const store::Store* const store = process.server->store(disk);
        const auto location = store::locate(*store, object, 1);
        REQUIRE(location.has_value());
        rig.world.disks().corrupt(path, location->device_offset, 512);
      }
    }
  }
  const auto read = rig.read(1);
  REQUIRE_FALSE(read.ok());
  CHECK_EQ(read.error().code(), Code::damaged);
  CHECK_EQ(rig.read(2).value(), 12);
  const uint64_t before = rig.world.event_count();
  rig.world.run_for(seconds(1));
  CHECK_LT(rig.world.event_count() - before, 2000);
  REQUIRE(rig.write(1, 13).ok());
  CHECK_EQ(rig.read(1).value(), 13);
}

// The only good copy is recovering, and its disk fails a write: until the map says so, its server
// answers for it.
TEST_CASE("a block that the recovering copy has whose disk fails for a moment is not lost") {
  ClusterOptions options = quiet();
  options.control.delay_mean = milliseconds(20);
  Rig rig(options);
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(seconds(1));
  auto& primary = rig.servers[0];
  auto& away = rig.servers[2];
  REQUIRE_EQ(rig.control.map().sets.begin()->second.acting.front(), primary.disks[0]);
  rig.end_server(away, Death::process);
  REQUIRE(rig.world.run_until(
      [&] { return rig.control.map().sets.begin()->second.acting.size() == 2; }, seconds(10)));
  REQUIRE(rig.write(2, 12).ok());
  rig.corrupt(0, 1);
  rig.corrupt(1, 1);
  rig.start_server(away);
  REQUIRE(rig.world.run_until(
      [&] { return !rig.control.map().sets.begin()->second.recovering.empty(); }, seconds(10)));
  rig.world.disks().fail_next(away.paths[0], io::SimDisks::Kind::write);
  REQUIRE(rig.world.run_until([&] { return away.server->disks().empty(); }, seconds(10)));
  rig.world.at(seconds(1), [&] {
    rig.end_server(away, Death::process);
    rig.start_server(away);
  });
  const auto read = rig.read(1);
  REQUIRE_EQ(read.ok() ? "" : read.error().message(), "");
  CHECK_EQ(*read, 11);
}

// Reads were answered as damaged until something was written.
TEST_CASE("a device that is dead retires its disk when it is read, and another primary answers") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(seconds(1));
  rig.world.disks().set_dead(rig.servers[0].paths[0], true);
  CHECK_EQ(*rig.read(1), 11);
  CHECK(rig.servers[0].server->disks().empty());
  CHECK_EQ(rig.sum(&serve::Counters::blocks_lost), 0);
  REQUIRE(rig.write(1, 12).ok());
  rig.end_server(rig.servers[0], Death::power);
  rig.world.disks().set_dead(rig.servers[0].paths[0], false);
  rig.heal();
  rig.same_copies();
  CHECK_EQ(*rig.read(1), 12);
}

TEST_CASE(
    "a disk that has lost the page of its slot table that tells of a block is given up, and "
    "another "
    "primary answers") {
  ClusterOptions options = quiet();
  options.store.table_bytes_max = 1;
  options.store.sums_bytes_per_tib = 0;  // a read would not need the page
  options.serve.scrub_period = {};       // it would have the page in memory
  Rig rig(options);
  REQUIRE(rig.write(1, 11).ok());
  std::optional<Status> at_home;
  rig.servers[0].server->store(rig.servers[0].disks[0])->checkpoint([&](Status status) {
    at_home = std::move(status);
  });
  REQUIRE(rig.world.run_until([&] { return at_home.has_value(); }, seconds(10)));
  REQUIRE(at_home->ok());
  rig.world.run_for(seconds(1));
  const auto layout = disk::plan_layout(options.disk_bytes);
  REQUIRE(layout.ok());
  rig.world.disks().corrupt(rig.servers[0].paths[0], layout->table_offset, layout->table_bytes);
  CHECK_EQ(*rig.read(1), 11);
  CHECK(rig.control.map().disk_care.contains(rig.servers[0].disks[0]));
  CHECK_EQ(rig.sum(&serve::Counters::blocks_lost), 0);
  REQUIRE(rig.write(1, 12).ok());
  CHECK_EQ(*rig.read(1), 12);
}

TEST_CASE("reads wait while all devices of a set are dead, and are answered once one is back") {
  Rig rig(quiet());
  REQUIRE(rig.write(1, 11).ok());
  rig.world.run_for(seconds(1));
  for (auto& process : rig.servers) rig.world.disks().set_dead(process.paths[0], true);
  Buffer data = Buffer::allocate(limits::block_bytes);
  std::optional<Status> outcome;
  rig.clients[0].volume->read(limits::block_bytes, data.mutable_bytes(),
                              [&](Status status) { outcome = std::move(status); });
  rig.world.run_for(seconds(5));
  CHECK_FALSE(outcome.has_value());
  CHECK_EQ(rig.sum(&serve::Counters::blocks_lost), 0);
  for (auto& process : rig.servers) {
    rig.end_server(process, Death::power);
    rig.world.disks().set_dead(process.paths[0], false);
  }
  rig.heal();
  REQUIRE(rig.world.run_until([&] { return outcome.has_value(); }, seconds(10)));
  REQUIRE(outcome->ok());
  CHECK_EQ(decode_stamp(data.bytes(), {rig.clients[0].volume_id, 1}), 11);
}

void wipe(Rig& rig, size_t server) {
  rig.world.disks().wipe(rig.servers[server].paths[0]);
  rig.format_disk(rig.servers[server], 0);
}

// Recovery began again and again at this block.
TEST_CASE("a set whose last copy has a block that cannot be read gets all of its copies back") {
  Rig rig(quiet());
  for (uint64_t block = 1; block < 6; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  for (size_t server : {1, 2}) rig.end_server(rig.servers[server], Death::power);
  rig.world.run_for(seconds(2));
  rig.make_unreadable(0, 3);
  for (size_t server : {1, 2}) wipe(rig, server);
  rig.heal();
  rig.same_copies();
  const auto is_lost = [&] {
    const auto lost = rig.read(3);
    REQUIRE_FALSE(lost.ok());
    CHECK_EQ(lost.error().code(), Code::damaged);
    for (uint64_t block : {1, 2, 4, 5}) CHECK_EQ(*rig.read(block), 10 + block);
  };
  is_lost();
  const auto report = rig.servers[1].server->make_report();
  REQUIRE_FALSE(report.sets.empty());
  CHECK_NE(report.sets[0].waits_for.find("object 0 block 3"), std::string::npos);
  // Nothing else comes of it after a loss of power, or once the first copy is gone.
  for (auto& process : rig.servers) rig.end_server(process, Death::power);
  rig.heal();
  is_lost();
  rig.end_server(rig.servers[0], Death::power);
  rig.world.run_for(seconds(2));
  wipe(rig, 0);
  rig.heal();
  is_lost();
  REQUIRE(rig.write(3, 33).ok());
  CHECK_EQ(*rig.read(3), 33);
  rig.heal();
  rig.same_copies();
  for (auto& process : rig.servers)
    CHECK(process.server->store(process.disks[0])->lost(0, 10).empty());
}

TEST_CASE("a block that no copy had is mended by one that returns with it") {
  Rig rig(quiet());
  REQUIRE(rig.write(2, 22).ok());
  REQUIRE(rig.write(3, 33).ok());
  rig.world.run_for(seconds(1));
  for (size_t server : {1, 2}) rig.end_server(rig.servers[server], Death::power);
  rig.world.run_for(seconds(2));
  rig.corrupt(0, 3);
  wipe(rig, 1);
  rig.start_server(rig.servers[1]);
  rig.world.run_for(seconds(1));
  const auto& row = rig.control.map().sets.begin()->second;
  REQUIRE(rig.world.run_until([&] { return row.acting.size() == 2; }, seconds(10)));
  store::Store* const store = rig.servers[1].server->store(rig.servers[1].disks[0]);
  CHECK_EQ(store->lost(0, 10).size(), 1);
  REQUIRE(rig.write(2, 23).ok());
  rig.heal();
  REQUIRE(rig.world.run_until([&] { return store->lost(0, 10).empty(); }, seconds(30)));
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[2], Death::power);
  CHECK_EQ(*rig.read(3), 33);
  rig.end_server(rig.servers[0], Death::power);
  CHECK_EQ(*rig.read(3), 33);
  CHECK_EQ(*rig.read(2), 23);
}

// It was cleared first, because the new copy does not know what was discarded before it was made
// (sp-sim seed 500008637).
TEST_CASE("a block that no copy had is taken from one that returns too old") {
  Rig rig(quiet());
  for (uint64_t block = 1; block < 6; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[2], Death::power);
  rig.world.run_for(seconds(2));
  REQUIRE(rig.write(5, 55).ok());
  rig.end_server(rig.servers[1], Death::power);
  rig.world.run_for(seconds(2));
  for (const uint64_t block : {2, 3, 4}) rig.corrupt(0, block);
  wipe(rig, 1);
  rig.start_server(rig.servers[1]);
  const auto& row = rig.control.map().sets.begin()->second;
  rig.world.run_for(seconds(1));
  REQUIRE(rig.world.run_until([&] { return row.acting.size() == 2; }, seconds(30)));
  store::Store* const store = rig.servers[1].server->store(rig.servers[1].disks[0]);
  CHECK_EQ(store->lost(0, 10).size(), 3);
  REQUIRE(rig.write(4, 44).ok());
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[0], Death::power);
  rig.world.run_for(seconds(2));
  REQUIRE_EQ(row.acting, std::vector<DiskId>{rig.servers[1].disks[0]});
  CHECK_EQ(store->lost(0, 10).size(), 2);
  rig.start_server(rig.servers[2]);
  rig.world.run_for(seconds(1));
  REQUIRE(rig.world.run_until([&] { return row.acting.size() == 2; }, seconds(30)));
  CHECK(rig.world.run_until([&] { return store->lost(0, 10).empty(); }, seconds(15)));
  for (const uint64_t block : {1, 2, 3}) CHECK_EQ(rig.content(block), 10 + block);
  for (const uint64_t block : {4, 5}) CHECK_EQ(rig.content(block), 11 * block);
  rig.heal();
  rig.same_copies();
}

// Once the new copies were complete, nobody would ask the old ones (sp-sim seed 50001202).
TEST_CASE("a copy that is away and to leave its set is waited for when a block may be only there") {
  Rig rig(quiet(5));
  REQUIRE(rig.write(2, 22).ok());
  REQUIRE(rig.write(3, 33).ok());
  rig.world.run_for(seconds(1));
  const auto& row = rig.control.map().sets.begin()->second;
  REQUIRE_EQ(row.acting, std::vector<DiskId>{1, 2, 3});
  for (size_t server : {1, 2}) rig.end_server(rig.servers[server], Death::power);
  rig.world.run_for(seconds(2));
  rig.corrupt(0, 3);
  rig.control.retarget({rig.group, 0}, {1, 4, 5});
  rig.world.run_for(seconds(30));
  CHECK_EQ(row.acting, std::vector<DiskId>{1});
  CHECK_EQ(*rig.read(2), 22);
  rig.heal();
  CHECK_EQ(row.acting, std::vector<DiskId>{1, 4, 5});
  CHECK_EQ(*rig.read(3), 33);
  rig.same_copies();
}

}  // namespace
}  // namespace sp::sim

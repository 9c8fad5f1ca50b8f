// Copies that nobody reads are verified all the same.
#include "rig.h"

namespace sp::sim {
namespace {

constexpr auto period = seconds(10);

ClusterOptions scrubbing() {
  ClusterOptions options = quiet();
  options.serve.scrub_period = period;
  return options;
}

wire::DiskNews news(ServerProcess& process) {
  const auto report = process.server->make_report();
  REQUIRE_EQ(report.news.disks.size(), 1);
  return report.news.disks[0];
}

uint64_t repaired(Rig& rig) { return rig.sum(&serve::Counters::blocks_repaired); }

void care(Rig& rig, const map::CareForDisk& command) {
  bool done = false;
  rig.servers[0].member->command(command, [&done](const Result<uint64_t>& result) {
    REQUIRE(result.ok());
    done = true;
  });
  REQUIRE(rig.world.run_until([&done] { return done; }, seconds(10)));
}

// Reads that end in ten seconds, four at a time, on disks that turn.
uint64_t reads_beside(io::Duration scrub_period) {
  ClusterOptions options = quiet();
  options.serve.scrub_period = scrub_period;
  options.world.disk.latency_base = milliseconds(3);
  options.world.disk.latency_mean = milliseconds(2);
  options.world.disk.bytes_per_second = 150e6;
  Rig rig(options);
  for (uint64_t block = 0; block < 200; ++block) REQUIRE(rig.write(block, 1 + block).ok());
  uint64_t ended = 0;
  Buffer data = Buffer::allocate(4 * limits::block_bytes);
  std::function<void(size_t)> next = [&](size_t lane) {
    rig.clients[0].volume->read(
        (ended * 37 + lane) % 200 * limits::block_bytes,
        data.mutable_bytes().subspan(lane * limits::block_bytes, limits::block_bytes),
        [&, lane](const Status& status) {
          REQUIRE(status.ok());
          ++ended;
          next(lane);
        });
  };
  for (size_t lane = 0; lane < 4; ++lane) next(lane);
  rig.world.run_for(seconds(10));
  const uint64_t count = ended;
  next = [](size_t) {};
  rig.world.run_for(seconds(1));
  return count;
}

}  // namespace

TEST_CASE("reads lose less than a twentieth to a scrub, even to one that is always late") {
  const uint64_t alone = reads_beside({}), beside = reads_beside(milliseconds(1));
  MESSAGE("reads in 10 s: ", alone, " alone, ", beside, " beside a scrub");
  CHECK_GT(beside * 100, alone * 95);
}

TEST_CASE("damage on copies that others lead is found and mended within one period") {
  Rig rig(scrubbing());
  for (uint64_t block = 1; block <= 20; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  REQUIRE_EQ(rig.control.map().sets.begin()->second.acting.front(), rig.servers[0].disks[0]);
  rig.corrupt(1, 3);
  rig.corrupt(2, 17);
  rig.make_unreadable(2, 4);
  REQUIRE(rig.world.run_until([&] { return repaired(rig) == 3; }, 2 * period));
  CHECK_EQ(news(rig.servers[1]).blocks_repaired, 1);
  CHECK_EQ(news(rig.servers[2]).blocks_repaired, 2);
  rig.same_copies();
  rig.world.run_for(seconds(1));
  CHECK_EQ(rig.check_disks({}), "");
}

TEST_CASE("a scrub goes on where it was when its server starts anew") {
  Rig rig(scrubbing());
  for (uint64_t object = 0; object < 4; ++object)
    REQUIRE(rig.write(object * limits::blocks_per_object, 1 + object).ok());
  ServerProcess& process = rig.servers[1];
  // Notes are on the disk with the next copy of the agreed state.
  REQUIRE(rig.world.run_until([&] { return news(process).scrub_bytes >= 2 * limits::block_bytes; },
                              2 * period));
  map::CareForDisk pause;
  pause.disk = process.disks[0];
  pause.scrub_paused = true;
  care(rig, pause);
  rig.world.run_for(seconds(2));
  const auto before = news(process);
  CHECK_EQ(before.scrub_bytes_per_second, 0);
  rig.end_server(process, Death::process);
  rig.start_server(process);
  REQUIRE(rig.world.run_until([&] { return !process.server->disks().empty(); }, seconds(10)));
  CHECK_EQ(news(process).scrub_begun_ms, before.scrub_begun_ms);
  CHECK_EQ(news(process).scrub_bytes, before.scrub_bytes);
  rig.world.run_for(2 * period);
  CHECK_EQ(news(process).scrub_bytes, before.scrub_bytes);  // paused
  pause.scrub_paused = false;
  care(rig, pause);
  REQUIRE(rig.world.run_until([&] { return news(process).scrub_ended_ms > before.scrub_begun_ms; },
                              2 * period));
}

TEST_CASE("a scrub ends within its period when most of what it has read is discarded") {
  ClusterOptions options = scrubbing();
  constexpr uint64_t objects = 40, discarded = 36;
  options.volume_bytes = objects * limits::object_bytes;
  Rig rig(options);
  for (uint64_t object = 0; object < objects; ++object)
    REQUIRE(rig.write(object * limits::blocks_per_object, 1 + object).ok());
  ServerProcess& process = rig.servers[1];
  const int64_t written_ms = process.host->host().clock.wall_ms();
  const auto is_far = [&] {
    return news(process).scrub_begun_ms > written_ms &&
           news(process).scrub_bytes >= 30 * limits::block_bytes;
  };
  REQUIRE(rig.world.run_until(is_far, 3 * period));
  const int64_t begun_ms = news(process).scrub_begun_ms;
  rig.clients[0].volume->discard(0, discarded * limits::object_bytes, [](const Status&) {});
  CHECK(rig.world.run_until([&] { return news(process).scrub_ended_ms > begun_ms; }, period));
}

TEST_CASE("a scrub that began while the clock was a year ahead goes on when it is right again") {
  Rig rig(scrubbing());
  for (uint64_t block = 1; block <= 20; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  ServerProcess& process = rig.servers[1];
  constexpr int64_t year_ms = int64_t{365} * 24 * 3600 * 1000;
  const int64_t true_ms = process.host->host().clock.wall_ms();
  process.host->set_wall_offset_ms(year_ms);
  REQUIRE(rig.world.run_until([&] { return news(process).scrub_begun_ms > true_ms + year_ms / 2; },
                              2 * period));
  process.host->set_wall_offset_ms(0);
  rig.world.run_for(seconds(1));
  rig.corrupt(1, 20);
  CHECK(rig.world.run_until([&] { return repaired(rig) == 1; }, 3 * period));
}

TEST_CASE("a scrub that is asked for begins at once, and is over soon") {
  ClusterOptions options = quiet();
  options.serve.scrub_period = {};  // never by itself
  options.serve.packs = false;      // packing would find the damage first
  Rig rig(options);
  for (uint64_t block = 1; block <= 20; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  rig.corrupt(1, 3);
  rig.world.run_for(seconds(30));
  CHECK_EQ(repaired(rig), 0);
  map::CareForDisk wish;
  wish.disk = rig.servers[1].disks[0];
  wish.scrub = true;
  care(rig, wish);
  REQUIRE(rig.world.run_until([&] { return news(rig.servers[1]).scrub_ended_ms > 0; }, seconds(2)));
  CHECK_EQ(repaired(rig), 1);
}

TEST_CASE("a block that no copy could mend is named no longer once it is written") {
  ClusterOptions options = quiet();
  options.serve.scrub_period = {};
  Rig rig(options);
  for (uint64_t block = 1; block <= 2; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  for (const size_t server : {0, 1, 2}) rig.corrupt(server, 2);
  REQUIRE_FALSE(rig.read(2).ok());
  const auto named = [&] { return rig.servers[0].server->make_report().news.lost.size(); };
  REQUIRE(rig.write(1, 21).ok());
  rig.world.run_for(seconds(1));
  CHECK_EQ(named(), 1);
  REQUIRE(rig.write(2, 22).ok());
  rig.world.run_for(seconds(1));
  CHECK_EQ(named(), 0);
}

TEST_CASE("what no copy can mend is counted, named, and mended once a copy is back") {
  Rig rig(scrubbing());
  for (uint64_t block = 1; block <= 3; ++block) REQUIRE(rig.write(block, 10 + block).ok());
  rig.world.run_for(seconds(1));
  rig.end_server(rig.servers[2], Death::power);
  REQUIRE(rig.world.run_until(
      [&] { return rig.control.map().sets.begin()->second.acting.size() == 2; }, seconds(10)));
  rig.corrupt(0, 2);
  rig.corrupt(1, 2);
  REQUIRE(rig.world.run_until([&] { return news(rig.servers[1]).blocks_lost == 1; }, 3 * period));
  const auto lost = rig.servers[1].server->make_report().news.lost;
  REQUIRE_EQ(lost.size(), 1);
  CHECK_EQ(lost[0].layer, rig.clients[0].volume_id);
  CHECK_EQ(lost[0].offset, 2 * limits::block_bytes);
  CHECK_EQ(lost[0].length, limits::block_bytes);
  CHECK_EQ(rig.sum(&serve::Counters::blocks_lost), 0);  // the third copy is only away
  rig.heal();
  REQUIRE(rig.world.run_until([&] { return repaired(rig) == 2; }, std::chrono::minutes(5)));
  REQUIRE(rig.world.run_until([&] { return news(rig.servers[1]).blocks_lost == 0; }, 3 * period));
  CHECK_EQ(rig.content(2), 12);
}

}  // namespace sp::sim

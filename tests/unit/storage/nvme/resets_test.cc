// Controllers that hang, fail and vanish.
#include "unit/storage/nvme/rig.h"

namespace sp::nvme::test {
namespace {

TEST_CASE("a controller that hangs is reset once, and all servers repeat their commands") {
  Rig rig;
  const Server &first = rig.open(1), &second = rig.open(2);
  rig.controller->hang();
  const Outcome one = first.write(0, 1), two = second.write(0, 2);
  rig.world.run_for(29s);
  CHECK(rig.facts().resets == 0);
  CHECK(rig.await(one, 2s).ok());
  CHECK(rig.await(two, 1s).ok());
  CHECK(rig.stored(1, 0) == 1);
  CHECK(rig.facts().resets == 1);
  CHECK(first.counts().repeated == 1);
}

TEST_CASE("a fatal error is cured within a second, with or without open commands") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->turn_fatal();
  CHECK(rig.await(server.write(0, 1), 1s).ok());
  rig.controller->turn_fatal();
  rig.world.run_for(1s);
  CHECK(rig.facts().resets == 2);
  CHECK(rig.await(server.write(0, 2), 10ms).ok());
}

TEST_CASE("a command that meets a second reset fails") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->hang();
  const Outcome outcome = server.write(0, 1);
  REQUIRE(rig.world.run_until([&] { return server.counts().repeated == 1; }, 40s));
  rig.controller->hang();
  CHECK(rig.await(outcome).error().code() == Code::io);
  CHECK(rig.await(server.write(0, 2)).ok());
}

TEST_CASE("no flush is believed across a reset") {
  Rig rig({.volatile_cache = true});
  const Server &careless = rig.open(1), &careful = rig.open(2);
  REQUIRE(rig.await(careless.write(0, 1, io::Durable::no)).ok());
  REQUIRE(rig.await(careful.write(0, 1, io::Durable::no)).ok());
  REQUIRE(rig.await(careful.flush()).ok());
  REQUIRE(rig.await(careful.write(0, 2, io::Durable::yes)).ok());
  // It ends during the flush, which therefore says nothing of it.
  const Outcome late = careless.write(page_bytes, 1, io::Durable::no);
  REQUIRE(rig.await(careless.flush()).ok());
  REQUIRE(rig.await(late).ok());
  REQUIRE(rig.call(Verb::reset).verb == Verb::done);
  CHECK(!rig.await(careless.flush()).ok());
  CHECK(rig.await(careful.flush()).ok());
  // It has left its seat.
  CHECK(rig.try_open(rig.add_server(), "nvme:S1/1").ok());
}

TEST_CASE("a server that stands still during resets goes on afterwards") {
  Rig rig;
  const Server &stopped = rig.open(1), &other = rig.open(2);
  const Outcome outcome = stopped.write(0, 1);
  stopped.host->pause(60s);
  for (int i = 0; i < 2; ++i) {
    REQUIRE(rig.call(Verb::reset).verb == Verb::done);
    CHECK(rig.await(other.write(0, 2), 1s).ok());
  }
  CHECK(rig.await(outcome, 61s).ok());
  CHECK(rig.facts().resets == 2);
}

TEST_CASE("a sweep that hangs ends with a reset") {
  Rig rig;
  Server& dying = rig.open(1);
  rig.controller->hang();
  dying.write(0, 1);
  rig.world.run_for(1ms);
  dying.kill();
  CHECK(rig.await(rig.open(1).write(0, 2)).ok());
  CHECK(rig.stored(1, 0) == 2);
  CHECK(rig.facts().resets == 1);
}

TEST_CASE("a command waits for a drive that is not ready, but not for ever") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->be_not_ready(20s);
  CHECK(rig.await(server.write(0, 1), 21s).ok());
  CHECK(rig.stored(1, 0) == 1);
  CHECK(rig.facts().resets == 0);

  rig.controller->be_not_ready(5s);
  const Outcome across_reset = server.write(0, 2);
  rig.world.run_for(1s);
  REQUIRE(rig.call(Verb::reset).verb == Verb::done);
  CHECK(rig.await(across_reset, 5s).ok());
  CHECK(rig.stored(1, 0) == 2);

  rig.controller->be_not_ready(1h);
  CHECK(!rig.await(server.write(0, 3), 32s).ok());
}

TEST_CASE("a drive that hangs at a log page is not reset again and again") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.controller->hang_at_log_page(1);
  for (int turn = 0; turn < 10; ++turn) {
    std::vector<bool> is_read;
    for (const uint8_t page : {1, 2})
      rig.service->read_log("S1", page, 512, [&](const auto& log) { is_read.push_back(log.ok()); });
    rig.world.run_for(140s);
    CHECK(is_read == std::vector<bool>{false, true});
  }
  CHECK(rig.facts().resets == 2);
  CHECK(rig.await(server.write(0, 1)).ok());
}

TEST_CASE("resets are counted since the drive was taken, and are not 0 before a take-over") {
  Rig rig;
  Server& server = rig.open(1);
  REQUIRE(rig.call(Verb::reset).verb == Verb::done);
  rig.kill_service();
  rig.start_service();
  CHECK(!rig.facts().resets);
  rig.world.run_for(1s);
  CHECK(rig.facts().resets == 1);
  server.kill();
  rig.world.run_for(20s);
  rig.open(1);
  CHECK(rig.facts().resets == 0);
}

TEST_CASE("a drive that the kernel recalls fails its disks, and is let go of") {
  Rig rig;
  const Server& server = rig.open(1);
  rig.machine.recall("S1");
  rig.world.run_for(1s);
  CHECK(!rig.machine.is_taken("S1"));
  CHECK(rig.await(server.write(0, 1)).error().message() ==
        "nvme:S1/1: write of 4096 bytes at 0 failed: the kernel wants the drive back");
}

TEST_CASE("a drive that is pulled fails its disks, also without the service") {
  for (const bool service_lives : {true, false}) {
    Rig rig;
    const Server& server = rig.open(1);
    if (!service_lives) rig.kill_service();
    const Outcome outcome = server.write(0, 1);
    rig.controller->vanish();
    CHECK(rig.await(outcome, 1s).error().code() == Code::io);
    if (!service_lives) rig.start_service();
    // The model is back once nobody holds it.
    rig.world.run_for(1s);
    CHECK(rig.await(rig.open(1).write(0, 2)).ok());
  }
}

TEST_CASE("a running server follows the time limit of a new service") {
  Rig rig;
  const Server& server = rig.open(1);
  for (const io::Duration limit : {2s, 40s}) {
    rig.kill_service();
    rig.start_service({.io_patience = limit});
    rig.world.run_for(1s);
    rig.controller->hang();
    const Outcome outcome = server.write(0, 1);
    rig.world.run_for(limit - 1s);
    CHECK(!outcome->has_value());
    CHECK(rig.await(outcome, 2s).ok());
  }
}

TEST_CASE("an admin command may take a minute, but does not delay the reset for a write") {
  for (const bool writes : {false, true}) {
    Rig rig;
    const Server& server = rig.open(1);
    rig.controller->hang();
    rig.service->read_log("S1", 2, 512, [](const auto&) {});
    if (writes) server.write(0, 1);
    rig.world.run_for(writes ? 29s : 59s);
    CHECK(rig.facts().resets == 0);
    rig.world.run_for(2s);
    CHECK(rig.facts().resets == 1);
  }
}

}  // namespace
}  // namespace sp::nvme::test

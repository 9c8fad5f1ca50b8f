// Seats, and the deaths of servers and of the drive service.
#include "unit/storage/nvme/rig.h"

namespace sp::nvme::test {
namespace {

TEST_CASE("a disk has one holder, and the drive's other disk another") {
  Rig rig;
  const Server &first = rig.open(1), &second = rig.open(2);
  Server& third = rig.add_server();
  CHECK(rig.try_open(third, "nvme:S1/1").error().code() == Code::refused);
  CHECK(rig.try_open(third, "nvme:S1").error().message() ==
        "nvme:S1: the drive has no such disk; it has nvme:S1/1 nvme:S1/2");
  CHECK(rig.try_open(third, "nvme:S2").error().code() == Code::not_found);
  const Outcome one = first.write(0, 1), two = second.write(0, 2);
  CHECK(rig.await(one).ok());
  CHECK(rig.await(two).ok());
  CHECK(rig.stored(1, 0) == 1);
  CHECK(rig.stored(2, 0) == 2);
  CHECK(rig.facts().seats.size() == 2);
}

TEST_CASE("a drive with too few queues says so") {
  Rig rig({.queue_count = 1});
  rig.open(1);
  CHECK(rig.try_open(rig.add_server(), "nvme:S1/2").error().code() == Code::no_space);
}

TEST_CASE("a killed server's writes end before its successor gets the disk") {
  for (const bool service_lives : {true, false}) {
    Rig rig;
    const Server& neighbour = rig.open(2);
    Server& dying = rig.open(1);
    rig.world.disks().stall(medium, 2s);
    for (uint64_t page = 0; page < 32; ++page) dying.write(page * page_bytes, 1);
    rig.world.run_for(1ms);
    if (!service_lives) rig.kill_service();
    dying.kill();
    if (!service_lives) rig.start_service();
    REQUIRE(rig.try_open(rig.add_server(), "nvme:S1/1").ok());
    for (uint64_t page = 0; page < 32; ++page) CHECK(rig.stored(1, page * page_bytes) == 1);
    CHECK(rig.await(neighbour.write(0, 2)).ok());
    CHECK(rig.facts().resets == 0);
  }
}

TEST_CASE("a server whose socket has closed keeps its seat") {
  Rig rig;
  const Server& holder = rig.open(1);
  holder.host->pause(5s);
  rig.machine.break_links();
  rig.world.run_for(2s);
  CHECK(!rig.try_open(rig.add_server(), "nvme:S1/1").ok());
  CHECK(rig.await(holder.write(0, 1)).ok());
  CHECK(rig.facts().resets == 0);
}

TEST_CASE("I/O goes on without the service, and a new one takes over without a reset") {
  Rig rig;
  const Server& server = rig.open(1);
  const uint64_t resets = rig.controller->resets();
  rig.kill_service();
  rig.world.run_for(30s);
  CHECK(rig.await(server.write(0, 1)).ok());
  CHECK(rig.try_open(rig.add_server(), "nvme:S1/2").error().code() == Code::refused);
  rig.start_service();
  CHECK(rig.await(rig.open(2).write(0, 2)).ok());
  CHECK(rig.try_open(rig.add_server(), "nvme:S1/1").error().code() == Code::refused);
  CHECK(rig.controller->resets() == resets);
}

TEST_CASE("when all have died the next service begins anew") {
  Rig rig;
  Server& server = rig.open(1);
  REQUIRE(rig.await(server.write(0, 1)).ok());
  rig.kill_service();
  server.kill();
  CHECK(!rig.controller->is_enabled());
  rig.start_service();
  CHECK(rig.await(rig.open(1).write(page_bytes, 2)).ok());
  CHECK(rig.stored(1, 0) == 1);
}

TEST_CASE("the service may die after any event of a sweep, a grant and a reset") {
  bool finished = false;
  for (uint64_t events = 1; !finished; ++events) {
    CAPTURE(events);
    Rig rig({.volatile_cache = false, .fetch_delay_max = 200us}, events);
    const Server& neighbour = rig.open(2);
    Server& dying = rig.open(1);
    dying.write(0, 1);
    rig.world.run_for(10us);
    dying.kill();
    Server& successor = rig.add_server();
    bool ready = false;
    successor.opener->prepare("disk", {"S1", 1, 1}, [&] {
      ready = true;
      if (auto disk = successor.opener->open("disk", {}); disk.ok())
        successor.disk = std::move(disk).value();
    });
    const auto admin = rig.machine.dialer(rig.hardware)->dial().value();
    admin->listen([](const Message&) {}, [] {});
    admin->send({.verb = Verb::reset, .name = {"S1"}});
    const uint64_t last = rig.service_host.events_run() + events;
    // When all is done the service has nothing but its timer, and this is the last round.
    finished = !rig.world.run_until([&] { return rig.service_host.events_run() >= last; }, 400ms);
    if (finished) CHECK(rig.facts().resets == 1);
    const Outcome meanwhile = neighbour.write(0, 3);
    rig.kill_service();
    rig.start_service();
    REQUIRE(rig.world.run_until([&ready] { return ready; }, 10s));
    if (!successor.disk) REQUIRE(rig.try_open(successor, "nvme:S1/1").ok());
    REQUIRE(rig.await(successor.write(0, 2), 5s).ok());
    REQUIRE(rig.await(meanwhile, 5s).ok());
    rig.world.run_for(1s);
    REQUIRE(rig.stored(1, 0) == 2);
    REQUIRE(rig.stored(2, 0) == 3);
  }
}

TEST_CASE("a drive goes back to the kernel ten seconds after its last seat, or on request") {
  Rig rig;
  Server& server = rig.open(1);
  rig.world.run_for(60s);
  CHECK(rig.call(Verb::release).code == Code::refused);
  server.disk.reset();
  rig.world.run_for(9s);
  CHECK(rig.machine.is_taken("S1"));
  rig.world.run_for(2s);
  CHECK(!rig.machine.is_taken("S1"));
  CHECK(rig.call(Verb::reset).code == Code::not_found);

  rig.open(1).kill();
  CHECK(rig.call(Verb::release).verb == Verb::done);
  CHECK(!rig.machine.is_taken("S1"));
}

TEST_CASE("a release fails if the kernel does not show the drive afterwards") {
  Rig rig;
  rig.open(1).kill();
  rig.machine.kernel_finds_drives = false;
  CHECK(rig.call(Verb::release).code == Code::timed_out);
}

TEST_CASE("a service that stops gives back only what has no seat") {
  for (const bool seated : {true, false}) {
    Rig rig;
    Server& server = rig.open(1);
    if (!seated) server.kill();
    bool stopped = false;
    rig.service->stop([&stopped] { stopped = true; });
    REQUIRE(rig.world.run_until([&stopped] { return stopped; }, 1s));
    CHECK(rig.machine.is_taken("S1") == seated);
    if (seated) CHECK(rig.await(server.write(0, 1)).ok());
  }
}

TEST_CASE("a drive that cannot be taken is opened through the kernel") {
  Rig rig;
  rig.machine.keep_with_kernel("S1", "there is no IOMMU");
  Server& server = rig.add_server({}, [](const Name&) { return std::string(medium); });
  REQUIRE(rig.try_open(server, "nvme:S1/1").ok());
  CHECK(server.opener->way_of("nvme:S1/1")->device == medium);
  CHECK(!rig.machine.is_taken("S1"));
  CHECK(rig.facts().why_not == "there is no IOMMU");
  server.disk.reset();
  rig.kill_service();
  CHECK(rig.try_open(server, "nvme:S1/1").ok());
}

TEST_CASE("without the service, an error says why the kernel cannot open the disk either") {
  Rig rig;
  rig.kill_service();
  Server& server = rig.add_server({}, [](const Name&) -> Result<std::string> {
    return Error(Code::not_found, "there is no partition 7");
  });
  const Status opened = rig.try_open(server, "nvme:S1/7");
  REQUIRE(!opened.ok());
  CHECK(opened.error().code() == Code::refused);
  CHECK(opened.error().message().ends_with("there is no partition 7"));
}

TEST_CASE("the service reads log pages of a direct drive") {
  Rig rig;
  rig.open(1);
  std::vector<Result<std::vector<std::byte>>> pages;
  for (const uint8_t page : {2, 0x70})
    rig.service->read_log("S1", page, 512, [&pages](auto read) { pages.push_back(read); });
  REQUIRE(rig.world.run_until([&pages] { return pages.size() == 2; }, 1s));
  CHECK(load<uint16_t>(Bytes(*pages[0]).subspan(1)) == 310);
  CHECK(pages[1].error().code() == Code::io);
  CHECK(rig.facts().identity.size() == page_bytes);
  CHECK(rig.facts().resets == 0);
}

}  // namespace
}  // namespace sp::nvme::test

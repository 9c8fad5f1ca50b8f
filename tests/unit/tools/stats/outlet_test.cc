#include <doctest/doctest.h>
#include <unistd.h>

#include <future>

#include "cluster/meter/outlet_linux.h"
#include "platform/io/linux/real_host.h"

using namespace sp;
using namespace sp::meter;
using namespace std::chrono_literals;

namespace {

constexpr ServiceId block_service{ServiceKind::client, 1, 1};

// No other test that runs has this cluster.
struct OneHost {
  std::vector<Answer> ask_while_it_runs() const {
    auto asked = std::async(std::launch::async,
                            [this] { return ask_services(cluster, possible_services(1), 0, 60s); });
    while (asked.wait_for(0s) != std::future_status::ready)
      real->run_until([] { return false; }, 1ms);
    return asked.get();
  }
  std::unique_ptr<Outlet> open(size_t volumes) const {
    return Outlet::open(*real, cluster, block_service, [volumes](Snapshot& snapshot) {
      for (uint64_t id = 1; id <= volumes; ++id) snapshot.volumes.push_back({{.volume = id}, "v"});
    });
  }

  std::unique_ptr<io::RealHost> real = io::RealHost::create({.log_least = LogLevel::error}).value();
  ClusterId cluster = real->host().random.number();
};

}  // namespace

TEST_CASE("a snapshot is whole or nothing") {
  const Snapshot given{{.reads = 5}, {{{.volume = 7}, "web"}}, {{.disk = 101}}};
  const Writer writer = encode(given);
  const auto read = decode_snapshot(writer.view());
  REQUIRE(read);
  CHECK_EQ(read->service.reads, 5);
  CHECK_EQ(read->volumes.at(0).name, "web");
  CHECK_EQ(read->disks.at(0).disk, 101);
  for (size_t size = 0; size < writer.size(); ++size)
    CHECK_FALSE(decode_snapshot(writer.view().first(size)));
}

TEST_CASE("a service of another version may have fewer figures, or more") {
  for (const uint32_t size : {8U, uint32_t{sizeof(ServiceFigures)} + 16}) {
    Writer writer;
    writer.raw(encode({}).view().first(4)).number(size).number(int64_t{77});
    writer.raw(std::vector<std::byte>(size - 8)).number(0U).number(0U);
    const auto read = decode_snapshot(writer.view());
    REQUIRE(read);
    CHECK_EQ(read->service.started_ms, 77);
    CHECK_EQ(read->service.cpu_ns, 0);
  }
}

TEST_CASE("a snapshot that is larger than the buffer of a socket arrives") {
  const OneHost host;
  const auto outlet = host.open(10'000);
  const std::vector<Answer> answers = host.ask_while_it_runs();
  REQUIRE_EQ(answers.size(), 1);
  REQUIRE(answers[0].snapshot);
  CHECK_EQ(answers[0].snapshot->volumes.size(), 10'000);
  CHECK_GT(answers[0].snapshot->service.memory_bytes, 0);
}

TEST_CASE("a service that stands still is named, however often it is asked, and answers later") {
  const OneHost host;
  auto outlet = host.open(1);
  for (int asked = 0; asked < 50; ++asked) {
    const std::vector<Answer> answers = ask_services(host.cluster, {block_service}, 0, 1ms);
    REQUIRE_EQ(answers.size(), 1);
    CHECK_FALSE(answers[0].snapshot);
  }
  bool has_answered = false;
  for (int asked = 0; asked < 1000 && !has_answered; ++asked) {
    host.real->run_until([] { return false; }, 1ms);
    has_answered = host.ask_while_it_runs().at(0).snapshot.has_value();
  }
  CHECK(has_answered);
}

TEST_CASE("a service whose predecessor still has the socket takes it when that has ended") {
  const OneHost host;
  auto predecessor = host.open(1);
  const auto successor = host.open(2);
  predecessor.reset();
  size_t volumes = 0;
  for (int asked = 0; asked < 1000 && volumes != 2; ++asked) {
    host.real->run_until([] { return false; }, 50ms);
    for (const Answer& answer : host.ask_while_it_runs())
      if (answer.snapshot) volumes = answer.snapshot->volumes.size();
  }
  CHECK_EQ(volumes, 2);
}

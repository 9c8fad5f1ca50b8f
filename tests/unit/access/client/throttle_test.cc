// Throttles under load, with the account of their tenant, in steps of virtual time.
#include "access/client/throttle.h"

#include <doctest/doctest.h>

#include <deque>
#include <random>

using namespace sp;
using client::Throttle;
using std::chrono::milliseconds;
using std::chrono::seconds;
namespace limit = map::limit;

namespace {

struct ThrottledJob {
  uint64_t bytes = 4096;
  size_t depth = 0;
  io::Duration pause{};  // from one operation to the next
  std::deque<io::Instant> asked{};
  io::Instant next{};
  uint64_t begun = 0;
  io::Duration longest_wait{};
};

struct ThrottledHost {
  Throttle throttle{};
  std::array<ThrottledJob, Throttle::lane_count> jobs{};
};

struct ThrottledHosts {
  struct Answer {
    io::Instant at;
    size_t host = 0;
    uint64_t id = 0;
    std::optional<meter::Terms> terms;
  };

  ThrottledHosts(size_t count, const map::Rates& own, const map::Rates& of_tenant) : hosts(count) {
    for (ThrottledHost& host : hosts) host.throttle.set(own, of_tenant, now);
  }
  bool begin_one(size_t index) {
    Throttle& throttle = hosts[index].throttle;
    for (const Throttle::Lane lane : throttle.turns()) {
      ThrottledJob& job = hosts[index].jobs[lane];
      for (; job.asked.size() < job.depth && job.next <= now; job.next = now + job.pause)
        job.asked.push_back(now);
      if (job.asked.empty()) continue;
      const Throttle::Operation operation{
          lane, meter::amounts_of(lane != Throttle::changes, job.bytes), job.asked.front()};
      if (throttle.wait_of(operation).until > now) continue;
      job.longest_wait = std::max(job.longest_wait, now - job.asked.front());
      job.asked.pop_front();
      ++job.begun;
      for (size_t gauge = 0; gauge < limit::gauge_count; ++gauge)
        sums[gauge] += operation.amounts[gauge];
      const auto report = throttle.begin(operation, true, now);
      if (report && account)
        answers.push_back({now + round_trip, index, report->id,
                           account->charge({static_cast<VolumeId>(index), 1},
                                           throttle.tenant_rates(), report->amounts, now)});
      return true;
    }
    return false;
  }
  // The amounts for each second.
  map::Gauges run(int64_t length_s) {
    sums = {};
    for (ThrottledHost& host : hosts)
      for (ThrottledJob& job : host.jobs) job.begun = 0, job.longest_wait = {};
    for (const io::Instant end = now + seconds(length_s); now < end; now = now + milliseconds(2)) {
      for (; !answers.empty() && answers.front().at <= now; answers.pop_front())
        hosts[answers.front().host].throttle.settle(answers.front().id, answers.front().terms, now);
      for (size_t index = 0; index < hosts.size(); ++index)
        while (begin_one(index)) continue;
    }
    for (uint64_t& sum : sums.values) sum /= static_cast<uint64_t>(length_s);
    return sums;
  }

  std::vector<ThrottledHost> hosts;
  std::optional<meter::TenantAccount> account{std::in_place};
  io::Duration round_trip = milliseconds(2);
  std::deque<Answer> answers;
  io::Instant now;
  map::Gauges sums;
};

doctest::Approx about(double value, double share = 0.02) {
  return doctest::Approx(value).epsilon(share);
}

}  // namespace

TEST_CASE("reads and writes each get their own limit, and share the common one") {
  ThrottledHosts apart(1, {{0, 0, 900, 0, 0, 1 << 20}}, {});
  apart.hosts[0].jobs[Throttle::small_reads].depth = 8;
  apart.hosts[0].jobs[Throttle::changes].depth = 8;
  const map::Gauges got = apart.run(4);
  CHECK(got[limit::read_iops] == about(900));
  CHECK(got[limit::write_bytes] == about(1 << 20));
  apart.hosts[0].throttle.set({{1000, 0, 0, 100}}, {}, apart.now);
  CHECK(apart.run(4)[limit::read_iops] == about(900));
}

TEST_CASE("small reads do not wait behind large writes, under a volume's limit or a tenant's") {
  const map::Rates rates{{0, 2 << 20}};
  for (ThrottledHosts one : {ThrottledHosts(1, rates, {}), ThrottledHosts(1, {}, rates)}) {
    one.hosts[0].jobs[Throttle::changes] = {.bytes = 1 << 20, .depth = 16};
    ThrottledJob& reads = one.hosts[0].jobs[Throttle::small_reads];
    reads = {.depth = 1, .pause = milliseconds(20)};
    one.run(1);
    CHECK(one.run(30)[limit::bytes] == about(2 << 20));
    CHECK(reads.longest_wait == io::Duration());
    reads.pause = {};  // a flood of them leaves the writes about a half
    CHECK(one.run(30)[limit::write_bytes] == about(1 << 20, 0.1));
  }
}

TEST_CASE("the hosts of a tenant share its limit, whichever of them are busy") {
  ThrottledHosts three(3, {}, {{3000}});
  for (ThrottledHost& host : three.hosts) host.jobs[Throttle::changes].depth = 16;
  CHECK(three.run(5)[limit::iops] == about(3000, 0.05));
  CHECK(three.hosts[2].jobs[Throttle::changes].begun == about(5000, 0.05));
  three.hosts[0].jobs = {};
  ThrottledJob& modest = three.hosts[1].jobs[Throttle::changes];
  modest = {.depth = 1, .pause = milliseconds(10)};
  three.run(1);
  CHECK(three.run(5)[limit::iops] == about(3000));
  CHECK(modest.longest_wait == io::Duration());
}

TEST_CASE("the limit of a tenant holds while its account is silent, and with a new one") {
  ThrottledHosts three(3, {}, {{3000}});
  for (ThrottledHost& host : three.hosts) host.jobs[Throttle::small_reads].depth = 16;
  three.run(1);
  three.account.reset();
  CHECK(three.run(5)[limit::iops] == about(3000));
  three.account.emplace();
  CHECK(three.run(5)[limit::iops] == about(3000, 0.05));
}

TEST_CASE("under any limits and loads none is exceeded, one is reached, and no lane starves") {
  for (uint32_t seed = 0; seed < 12; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    map::Rates rates;
    for (size_t gauge = 0; gauge < limit::gauge_count; ++gauge)
      if (gauge == seed % 2 || random() % 3 == 0)
        rates[gauge] = (200 + random() % 800) << (map::counts_bytes(gauge) ? 15 : 0);
    const bool is_of_tenant = seed % 4 >= 2;
    ThrottledHosts all =
        is_of_tenant ? ThrottledHosts(1 + random() % 8, {}, rates) : ThrottledHosts(1, rates, {});
    all.round_trip = milliseconds(random() % 20);
    for (ThrottledHost& host : all.hosts) {
      host.jobs[Throttle::small_reads].depth = 1 + random() % 32;
      host.jobs[Throttle::large_reads] = {.bytes = 1 << 17, .depth = 4};
      host.jobs[Throttle::changes] = {.bytes = 4096U << random() % 7, .depth = 4};
    }
    all.run(2);
    const map::Gauges got = all.run(8);
    double fullest = 0;
    for (size_t gauge = 0; gauge < limit::gauge_count; ++gauge)
      if (rates[gauge] != 0)
        fullest = std::max(fullest, static_cast<double>(got[gauge]) / rates[gauge]);
    CHECK(fullest == about(1, 0.02));
    for (const ThrottledHost& host : all.hosts)
      for (const auto lane : {Throttle::small_reads, Throttle::large_reads, Throttle::changes})
        CHECK(host.jobs[lane].begun > 0);
  }
}

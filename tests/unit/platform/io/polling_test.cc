#include <sched.h>
#include <sys/eventfd.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "platform/io/cpu_quota.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/pinning.h"
#include "platform/io/poller.h"
#include "platform/io/spin_policy.h"
#include "real_rig.h"

namespace sp::io::test {

namespace {

// A device whose commands complete once they were rung and looked for so often.
struct CountingPoller final : Poller {
  bool has_completions() const override { return rung > 0 && ++looks >= looks_needed; }
  void reap() override {
    reaped += std::exchange(rung, 0);
    looks = 0;
    if (on_reap) on_reap();
  }
  void ring() override {
    doorbells += queued > 0 ? 1 : 0;
    rung += std::exchange(queued, 0);
  }
  bool has_open_commands() const override { return rung > 0; }

  int queued = 0, rung = 0, reaped = 0, doorbells = 0, looks_needed = 1;
  mutable int looks = 0;
  std::function<void()> on_reap;
};

// Plays waits of these lengths, each ended by an event; returns how many began with polling.
int waits_polled(SpinPolicy& policy, int64_t& now_ns, int count, Duration each) {
  int polled = 0;
  for (int wait = 0; wait < count; ++wait) {
    polled += policy.poll_until_ns(now_ns, false) > now_ns ? 1 : 0;
    now_ns += each.count();
    policy.event(now_ns);
  }
  return polled;
}

// Plays 10 s of requests whose answers take 40 us. A poll loses its core for `away(now_ns)`.
struct Shares {
  double polled = 0;  // of the requests
  double lost = 0;    // of the time
};
Shares play_requests(SpinPolicy& policy, int64_t& now_ns,
                     const std::function<Duration(int64_t)>& away) {
  const int64_t begin_ns = now_ns;
  int64_t requests = 0, polled = 0, lost_ns = 0;
  for (; now_ns - begin_ns < Duration(10s).count(); ++requests) {
    const bool polls = policy.poll_until_ns(now_ns, false) > now_ns;
    const int64_t away_ns = polls ? away(now_ns).count() : 0;
    now_ns += 40'000 + away_ns;
    if (polls) policy.polled(now_ns, true, away_ns);
    policy.event(now_ns);
    polled += polls ? 1 : 0;
    lost_ns += away_ns;
  }
  return {static_cast<double>(polled) / static_cast<double>(requests),
          static_cast<double>(lost_ns) / static_cast<double>(now_ns - begin_ns)};
}

}  // namespace

TEST_CASE("the default gives way on full cores, and polls again when they are free") {
  for (const Duration slice : {Duration(500us), Duration(3ms), Duration(10ms)}) {
    for (const int64_t one_in : {1, 3, 10}) {
      SpinPolicy policy(spin_automatic);
      int64_t now_ns = 1, polls = 0;
      const auto free = [](int64_t) { return Duration(0); };
      const auto full = [&](int64_t) { return ++polls % one_in == 0 ? slice : Duration(0); };
      CHECK(play_requests(policy, now_ns, free).polled > 0.99);
      CHECK(play_requests(policy, now_ns, full).lost < 0.02);
      CHECK(play_requests(policy, now_ns, free).polled > 0.79);
    }
  }
}

TEST_CASE("after a rest, one turn of a busy program is enough to give way") {
  SpinPolicy policy(spin_automatic);
  int64_t now_ns = Duration(1h).count();
  CHECK(waits_polled(policy, now_ns, 100, 40us) > 0);
  policy.polled(now_ns, true, Duration(3ms).count());
  CHECK(waits_polled(policy, now_ns, 100, 40us) == 0);
}

TEST_CASE("the default gives way to a program that gets only a fifth of the core") {
  SpinPolicy policy(spin_automatic);
  int64_t now_ns = 1, polls = 0;
  const auto fifth = [&polls](int64_t) { return Duration(++polls % 300 == 0 ? 3ms : 0ms); };
  CHECK(play_requests(policy, now_ns, fifth).polled < 0.15);
}

TEST_CASE("the default keeps polling beside other pollers, and beside short jobs") {
  SpinPolicy policy(spin_automatic);
  int64_t now_ns = 1, job_ns = Duration(50ms).count();
  const auto shared = [&job_ns](int64_t at_ns) -> Duration {
    if (at_ns < job_ns) return 60us;
    job_ns = at_ns + Duration(50ms).count();
    return 3ms;
  };
  CHECK(play_requests(policy, now_ns, shared).polled > 0.97);
}

TEST_CASE("the default polls after short work, and not after long work") {
  SpinPolicy policy(spin_automatic);
  int64_t now_ns = 1;
  REQUIRE(waits_polled(policy, now_ns, 100, 40us) > 0);
  now_ns += Duration(60us).count();
  CHECK(waits_polled(policy, now_ns, 1, 40us) == 1);
  now_ns += Duration(400us).count();
  CHECK(waits_polled(policy, now_ns, 1, 40us) == 0);
  CHECK(waits_polled(policy, now_ns, 1, 40us) == 1);
}

TEST_CASE("a time to poll for that was given holds on full cores too") {
  SpinPolicy policy(100us);
  int64_t now_ns = 1, polls = 0;
  const auto full = [&polls](int64_t) { return Duration(++polls % 10 == 0 ? 1ms : 0ms); };
  CHECK(play_requests(policy, now_ns, full).polled > 0.99);
}

TEST_CASE("the default polls neither at rest, nor for long where its polls find nothing") {
  SpinPolicy policy(spin_automatic);
  int64_t now_ns = 1;
  int polled = 0;
  for (int beat = 0; beat < 100; ++beat)
    polled += waits_polled(policy, now_ns, 1, 50ms) + waits_polled(policy, now_ns, 20, 30us);
  CHECK(polled == 0);
  for (int wait = 0; wait < 100'000; ++wait) {
    const bool polls = waits_polled(policy, now_ns, 1, 130us) == 1;
    if (polls) policy.polled(now_ns, false, 0);
    polled += polls ? 1 : 0;
  }
  CHECK(polled > 0);
  CHECK(polled < 5'000);
}

TEST_CASE("a CPU quota is found in the own control group and above it, in both versions") {
  const auto finds = [](const char* groups, const std::string& file, const char* text) {
    const Directory root("/dev/shm");
    for (const auto& [name, content] : {std::pair("/proc/self/cgroup" + std::string(), groups),
                                        {"/sys/fs/cgroup" + file, text}}) {
      const std::filesystem::path path = root.path() + name;
      std::filesystem::create_directories(path.parent_path());
      std::ofstream(path) << content;
    }
    return has_cpu_quota(root.path());
  };
  CHECK(finds("0::/\n", "/cpu.max", "50000 100000\n"));
  CHECK(finds("0::/a/b:c\n", "/a/b:c/cpu.max", "200000 100000\n"));
  CHECK(finds("0::/a/b\n", "/a/cpu.max", "50000 100000\n"));
  CHECK_FALSE(finds("0::/a/b\n", "/a/b/cpu.max", "max 100000\n"));
  CHECK_FALSE(finds("0::/a/b\n", "/other/cpu.max", "50000 100000\n"));
  const char* const old = "3:cpuset:/set\n2:cpu,cpuacct:/docker/1\n0::/\n";
  CHECK(finds(old, "/cpu/cpu.cfs_quota_us", "50000\n"));
  CHECK_FALSE(finds(old, "/cpu/docker/1/cpu.cfs_quota_us", "-1\n"));
  CHECK_FALSE(finds(old, "/cpu/set/cpu.cfs_quota_us", "50000\n"));
  CHECK_FALSE(finds("nonsense", "/cpu.max", "50000 100000\n"));
}

TEST_CASE("polling begins under load, outlasts a pause, and never begins for heartbeats") {
  SpinPolicy policy(200us);
  int64_t now_ns = 1;
  int polled = 0;
  for (int beat = 0; beat < 100; ++beat)
    polled += waits_polled(policy, now_ns, 1, 50ms) + waits_polled(policy, now_ns, 20, 30us);
  CHECK(polled == 0);
  CHECK(waits_polled(policy, now_ns, 1000, 100us) > 950);
  CHECK(waits_polled(policy, now_ns, 1, 2ms) + waits_polled(policy, now_ns, 1, 100us) == 2);
  CHECK(waits_polled(policy, now_ns, 1000, 1ms) < 30);
}

TEST_CASE("polling goes on where some waits are too long, and a long spin does not feed on beats") {
  SpinPolicy usual(200us);
  int64_t now_ns = 1;
  int polled = 0;
  for (int request = 0; request < 100; ++request)
    polled += waits_polled(usual, now_ns, 1, 400us) + waits_polled(usual, now_ns, 9, 50us);
  CHECK(polled > 900);
  SpinPolicy longest(10ms);
  CHECK(waits_polled(longest, now_ns, 1000, 2ms) == 0);
}

TEST_CASE("a reactor with spin begins to poll when events keep coming") {
  RealRig rig("/dev/shm", {.spin = 200us});
  const OwnedFd always_readable(eventfd(1, EFD_NONBLOCK));
  const auto watch = rig.real().watcher().watch_readable(always_readable.get(), [] {});
  CHECK(rig.run_until([&] { return rig.real().spins() > 0; }));
}

TEST_CASE("a reactor polls by default, unless it has a CPU quota") {
  RealRig rig("/dev/shm", {.spin = spin_automatic});
  const OwnedFd always_readable(eventfd(1, EFD_NONBLOCK));
  int events = 0;
  const auto watch = rig.real().watcher().watch_readable(always_readable.get(), [&] { ++events; });
  const bool polls = !has_cpu_quota();
  CHECK(rig.run_until([&] { return polls ? rig.real().spins() > 0 : events > 1000; }));
  CHECK((rig.real().spins() > 0) == polls);
}

TEST_CASE("timers do not prolong polling, and an open command starts it") {
  SpinPolicy policy(200us);
  CHECK(policy.poll_until_ns(1'000, true) == 201'000);
  CHECK(policy.poll_until_ns(150'000, true) == 201'000);
  policy.event(180'000);
  CHECK(policy.poll_until_ns(190'000, false) < 190'000);
}

TEST_CASE("a reactor with spin does not poll between timers and heartbeats") {
  RealRig rig("/dev/shm", {.spin = 200us});
  const OwnedFd peer(eventfd(0, EFD_NONBLOCK));
  int beats = 0;
  Timer timer(rig.host(0).reactor);
  const auto beat = [&] { timer.arm(2ms, [&] { eventfd_write(peer.get(), 1); }); };
  const auto watch = rig.real().watcher().watch_readable(peer.get(), [&] {
    eventfd_t count = 0;
    eventfd_read(peer.get(), &count);
    ++beats;
    beat();
  });
  beat();
  REQUIRE(rig.run_until([&] { return beats == 100; }));
  CHECK(rig.real().spins() == 0);
}

TEST_CASE("a batch of polled commands is rung once, and is found without an interrupt") {
  for (const Duration spin : {Duration(0), Duration(200us)}) {
    RealRig rig("/dev/shm", {.spin = spin});
    CHECK(rig.real().pollers().spin() == spin);
    CountingPoller device;
    device.looks_needed = 12;
    const auto polling = rig.real().pollers().poll(device);
    for (int command = 0; command < 5; ++command)
      rig.host(0).reactor.post([&] { ++device.queued; });
    REQUIRE(rig.run_until([&] { return device.reaped == 5; }));
    CHECK(device.doorbells == 1);
    CHECK((rig.real().spins() > 0) == (spin > 0us));
  }
}

TEST_CASE("a poller without open commands does not wake the reactor") {
  RealRig rig("/dev/shm", {.spin = 200us});
  CountingPoller device;
  const auto polling = rig.real().pollers().poll(device);
  int turns = 0;
  rig.real().run_until([&] { return ++turns < 0; }, 50ms);
  CHECK(turns <= 3);
}

TEST_CASE("a poller may end itself and another while it is reaped") {
  RealRig rig;
  CountingPoller first, second;
  auto first_polling = rig.real().pollers().poll(first);
  auto second_polling = rig.real().pollers().poll(second);
  first.queued = second.queued = 1;
  first.on_reap = [&] {
    first_polling.reset();
    second_polling.reset();
  };
  REQUIRE(rig.run_until([&] { return first.reaped == 1; }));
  rig.settle();
  CHECK(second.reaped == 0);
}

TEST_CASE("a pinned thread has one CPU, and a CPU that does not exist is named") {
  std::thread([] {
    const auto cpu_count = [] {
      cpu_set_t set;
      return sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : -1;
    };
    const int before = cpu_count();
    const Status refused = pin_to_cpu(8191);
    CHECK((!refused.ok() && refused.error().message().starts_with("CPU 8191 does not exist")));
    CHECK_FALSE(is_pinned());
    CHECK(pin_to_cpu(static_cast<uint32_t>(sched_getcpu())).ok());
    CHECK(is_pinned());
    CHECK(cpu_count() == 1);
    std::thread([&] {
      unpin();
      CHECK(cpu_count() == before);
    }).join();
  }).join();
}

TEST_CASE("paths with a prefix go to the opener that was added for it") {
  struct Refusing final : DiskOpener {
    Result<std::unique_ptr<Disk>> open(const std::string& path, const OpenOptions&) override {
      return Error(Code::refused, path);
    }
  };
  RealRig rig;
  rig.real().add_disk_opener("other:", std::make_unique<Refusing>());
  CHECK(rig.host(0).disks.open("other:A/1", {}).error().message() == "other:A/1");
  CHECK(make_disk(rig, "file", 1 << 20)->size_bytes() == 1 << 20);
}

}  // namespace sp::io::test

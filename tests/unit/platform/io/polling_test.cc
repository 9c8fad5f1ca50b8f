#include <sched.h>
#include <sys/eventfd.h>

#include <thread>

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

}  // namespace

TEST_CASE("polling begins under load, outlasts a pause, and never begins for heartbeats") {
  SpinPolicy policy(200'000);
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
  SpinPolicy usual(200'000);
  int64_t now_ns = 1;
  int polled = 0;
  for (int request = 0; request < 100; ++request)
    polled += waits_polled(usual, now_ns, 1, 400us) + waits_polled(usual, now_ns, 9, 50us);
  CHECK(polled > 900);
  SpinPolicy longest(10'000'000);
  CHECK(waits_polled(longest, now_ns, 1000, 2ms) == 0);
}

TEST_CASE("a reactor with spin begins to poll when events keep coming") {
  RealRig rig("/dev/shm", {.spin = 200us});
  const OwnedFd always_readable(eventfd(1, EFD_NONBLOCK));
  const auto watch = rig.real().watcher().watch_readable(always_readable.get(), [] {});
  CHECK(rig.run_until([&] { return rig.real().spins() > 0; }));
}

TEST_CASE("timers do not prolong polling, and an open command starts it") {
  SpinPolicy policy(200'000);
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

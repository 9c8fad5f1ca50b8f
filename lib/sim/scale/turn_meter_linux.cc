#include <sys/prctl.h>

#include <algorithm>
#include <ctime>

#include "sim/scale/turn_meter.h"

namespace sp::sim {

namespace {

// Each pause is an event of its own, so short turns are charged together.
constexpr auto charge_least = std::chrono::microseconds(200);

io::Duration thread_cpu_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

io::Duration time_of_reading() {
  io::Duration least = io::Duration::max();
  for (int i = 0; i < 1000; ++i) {
    const io::Duration before = thread_cpu_time();
    least = std::min(least, thread_cpu_time() - before);
  }
  return least;
}

}  // namespace

TurnMeter::TurnMeter(io::SimWorld& world, bool charges)
    : world_(world), charges_(charges), reading_(time_of_reading()) {
  // All processes share one heap. A turn must not pay for clearing a huge page that others fill.
  prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
  world_.watch_turns(this);
}

TurnMeter::~TurnMeter() {
  world_.watch_turns(nullptr);
  prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0);
}

TurnMeter::Use TurnMeter::of(const io::SimHost& host) const {
  return host.index() < accounts_.size() ? accounts_[host.index()].use : Use{};
}

void TurnMeter::reset() {
  for (Account& account : accounts_) account.use = {};
}

void TurnMeter::begins() { began_ = thread_cpu_time(); }

void TurnMeter::ended(io::SimHost& host) {
  const io::Duration took = std::max(thread_cpu_time() - began_ - reading_, io::Duration(0));
  if (host.index() >= accounts_.size()) accounts_.resize(host.index() + 1);
  Account& account = accounts_[host.index()];
  ++account.use.turns;
  account.use.cpu += took;
  account.use.longest = std::max(account.use.longest, took);
  if (!charges_) return;
  account.owed += took;
  if (account.owed >= charge_least) host.pause(std::exchange(account.owed, {}));
}

}  // namespace sp::sim

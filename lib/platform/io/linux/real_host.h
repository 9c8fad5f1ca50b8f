// RealHost: the seam over Linux: a reactor, the kernel's clock, randomness and TCP, disks
// on files, block devices and memory. One thread: create, run and destroy on the same one; only
// post_from_other_thread() may be called from elsewhere. Several RealHosts may live in one process,
// each with its own thread. All objects made through host() must be gone before the RealHost is.
#pragma once
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>

#include "platform/io/host.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/io/reactor_kind.h"

namespace sp::io {

class Arena;
class PollingReactor;

struct RealHostOptions {
  std::string name = "sp";
  LogLevel log_least = LogLevel::info;
  Log::Sink log_sink;  // none: standard error
  Duration spin{0};    // a busy reactor polls for so long before it sleeps: see io/spin_policy.h
  ReactorKind reactor = ReactorKind::automatic;  // SP_REACTOR in the environment overrides it
};

class RealHost {
 public:
  // Code::failed with what the kernel lacks, and how to get it. Code::invalid for a bad SP_REACTOR.
  static Result<std::unique_ptr<RealHost>> create(RealHostOptions options = {});
  ~RealHost();

  Host& host();
  FdWatcher& watcher();
  PollingReactor& pollers();
  // The choice in its options, for further threads of the process.
  ReactorKind reactor_setting() const;
  // Why the reactor is that on epoll, for people. Empty if it is that on io_uring.
  const std::string& why_epoll() const;
  // How often the reactor has begun to poll instead of sleeping.
  uint64_t spins() const;

  // From the first call on, the Buffers of this thread come from an arena (io/arena.h), which lives
  // as long as the RealHost. Later calls return the same one. Errors as of Arena::create().
  Result<Arena*> use_arena();

  // host().disks gives each path that begins with `prefix`, as "nvme:", to this opener, prefix
  // included. The opener is destroyed before the arena and the reactor.
  void add_disk_opener(std::string prefix, std::unique_ptr<DiskOpener> opener);

  // Serves events until stop() is called, from this thread; a stop() before run() makes that return
  // at once.
  void run();
  void stop();
  // For commands and tests: serves until the predicate holds (asked once per turn): true; or
  // `limit` has passed.
  bool run_until(const std::function<bool()>& predicate, Duration limit);

  // Runs `work` on the reactor's thread. Its captures must be safe to move across threads. Any
  // thread, also before run(); not after destruction began.
  void post_from_other_thread(Callback<void()> work);

  // Blocks these signals for this thread and those it starts from now on, and calls back with each
  // that comes. Replaces the previous one.
  Status on_signal(std::initializer_list<int> signals, Callback<void(int)> callback);

 private:
  struct Parts;
  explicit RealHost(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace sp::io

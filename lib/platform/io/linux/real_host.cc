#include "platform/io/linux/real_host.h"

#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <mutex>

#include "platform/io/arena.h"
#include "platform/io/linux/epoll_reactor.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/linux/kernel_disk.h"
#include "platform/io/linux/kernel_net.h"
#include "platform/io/linux/kernel_reactor.h"
#include "platform/io/linux/uring_reactor.h"
#include "platform/io/repeats.h"

namespace sp::io {

namespace {

class KernelClock final : public Clock {
 public:
  Instant now() const override { return {KernelReactor::clock_ns()}; }
  Instant recent() const override { return {KernelReactor::recent_clock_ns()}; }
  int64_t wall_ms() const override { return beat_ns() / 1'000'000; }
  int64_t beat_ns() const override {
    timespec time{};
    clock_gettime(CLOCK_REALTIME, &time);
    return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
  }
};

class KernelRandom final : public Random {
 public:
  void fill(MutableBytes out) override {
    while (!out.empty()) {
      const ssize_t got = getrandom(out.data(), out.size(), 0);
      SP_ASSERT(got > 0 || errno == EINTR);
      if (got > 0) out = out.subspan(static_cast<size_t>(got));
    }
  }
};

class OpenerByPrefix final : public DiskOpener {
 public:
  explicit OpenerByPrefix(DiskOpener& other_paths) : other_paths_(other_paths) {}
  void add(std::string prefix, std::unique_ptr<DiskOpener> opener) {
    openers_.emplace_back(std::move(prefix), std::move(opener));
  }
  void clear() { openers_.clear(); }
  Result<std::unique_ptr<Disk>> open(const std::string& path, const OpenOptions& options) override {
    for (const auto& [prefix, opener] : openers_) {
      if (path.starts_with(prefix)) return opener->open(path, options);
    }
    return other_paths_.open(path, options);
  }

 private:
  DiskOpener& other_paths_;
  std::vector<std::pair<std::string, std::unique_ptr<DiskOpener>>> openers_;
};

Log make_log(const RealHostOptions& options) {
  if (options.log_sink) return {options.name, options.log_least, options.log_sink};
  struct Output {
    explicit Output(Log to) : log(std::move(to)) {}
    Log log;
    std::mutex lock;  // other threads have something to say as well
    Repeats repeats;
  };
  const auto output = std::make_shared<Output>(Log::to_stderr(options.name, options.log_least));
  const auto sink = [output, name_bytes = options.name.size()](LogLevel level,
                                                               std::string_view line) {
    const std::lock_guard guard(output->lock);
    const std::string event =
        output->repeats.pass(level, line.substr(name_bytes + 2), KernelReactor::clock_ns());
    if (event.empty()) return;
    using Say = void (Log::*)(std::string_view, Log::Fields);
    constexpr Say say[] = {&Log::debug, &Log::info, &Log::warning, &Log::error};
    (output->log.*say[static_cast<size_t>(level)])(event, {});
  };
  return {options.name, options.log_least, sink};
}

struct ChosenReactor {
  std::unique_ptr<KernelReactor> reactor;
  std::string why_epoll;
};

Result<ChosenReactor> choose_reactor(const RealHostOptions& options) {
  ReactorKind kind = options.reactor;
  std::string source = "the setting 'reactor'";
  if (const char* name = std::getenv("SP_REACTOR"); name != nullptr && *name != '\0') {
    const auto parsed = parse_reactor(name);
    if (!parsed)
      return Error(Code::invalid,
                   std::string("SP_REACTOR is '") + name + "': set it to auto, io_uring or epoll");
    kind = *parsed;
    source = "SP_REACTOR";
  }
  std::string why_epoll = source + " selects it";
  if (kind != ReactorKind::epoll) {
    auto uring = make_uring_reactor(options.spin);
    if (uring.ok()) return ChosenReactor{std::move(uring).value(), ""};
    why_epoll = uring.error().message();
    if (kind == ReactorKind::io_uring)
      return Error(uring.error().code(), why_epoll + "; to use epoll, set " + source + " to auto");
  }
  SP_TRY(auto epoll, make_epoll_reactor(options.spin));
  return ChosenReactor{std::move(epoll), std::move(why_epoll)};
}

}  // namespace

struct RealHost::Parts {
  Parts(RealHostOptions options, ChosenReactor chosen, OwnedFd wake_fd)
      : log(make_log(options)),
        reactor(std::move(chosen.reactor)),
        reactor_setting(options.reactor),
        why_epoll(std::move(chosen.why_epoll)),
        kernel_disks(*reactor, clock, log),
        net(*reactor, log),
        disks(kernel_disks),
        host{clock, *reactor, random, disks, net, log},
        wake(std::move(wake_fd)) {
    wake_watch = reactor->watch_readable(wake.get(), [this] { take_from_others(); });
  }
  ~Parts() {
    disks.clear();
    signal_watch.reset();
    wake_watch.reset();
  }

  void take_from_others() {
    uint64_t count = 0;
    [[maybe_unused]] const ssize_t got = read(wake.get(), &count, sizeof count);
    std::vector<Callback<void()>> work;
    {
      const std::lock_guard guard(others_lock);
      work.swap(from_others);
    }
    for (auto& one : work) reactor->post(std::move(one));
  }

  void take_signal() {
    signalfd_siginfo information{};
    while (read(signals.get(), &information, sizeof information) ==
           static_cast<ssize_t>(sizeof information)) {
      const auto number = static_cast<int>(information.ssi_signo);
      // The callback may replace itself: it runs from a place of its own.
      const auto running = on_signal;
      (*running)(number);
    }
  }

  KernelClock clock;
  KernelRandom random;
  Log log;
  std::unique_ptr<Arena> arena;
  std::unique_ptr<KernelReactor> reactor;
  ReactorKind reactor_setting;
  std::string why_epoll;
  KernelDiskOpener kernel_disks;
  KernelNet net;
  OpenerByPrefix disks;
  Host host;
  bool stopping = false;

  OwnedFd wake;
  std::unique_ptr<FdWatch> wake_watch;
  std::mutex others_lock;
  std::vector<Callback<void()>> from_others;

  OwnedFd signals;
  std::unique_ptr<FdWatch> signal_watch;
  std::shared_ptr<Callback<void(int)>> on_signal;
};

Result<std::unique_ptr<RealHost>> RealHost::create(RealHostOptions options) {
  SP_TRY(auto reactor, choose_reactor(options));
  OwnedFd wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (wake.get() < 0)
    return Error(Code::failed, std::string("no eventfd: ") + std::strerror(errno));
  auto parts = std::make_unique<Parts>(std::move(options), std::move(reactor), std::move(wake));
  return std::unique_ptr<RealHost>(new RealHost(std::move(parts)));
}

RealHost::RealHost(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
RealHost::~RealHost() = default;

Host& RealHost::host() { return parts_->host; }
FdWatcher& RealHost::watcher() { return *parts_->reactor; }
PollingReactor& RealHost::pollers() { return *parts_->reactor; }
ReactorKind RealHost::reactor_setting() const { return parts_->reactor_setting; }
const std::string& RealHost::why_epoll() const { return parts_->why_epoll; }
uint64_t RealHost::spins() const { return parts_->reactor->spins(); }

Result<Arena*> RealHost::use_arena() {
  if (!parts_->arena) {
    SP_TRY(parts_->arena, Arena::create());
    parts_->reactor->use_arena(*parts_->arena, parts_->log);
  }
  return parts_->arena.get();
}

void RealHost::add_disk_opener(std::string prefix, std::unique_ptr<DiskOpener> opener) {
  parts_->disks.add(std::move(prefix), std::move(opener));
}

void RealHost::run() {
  while (!parts_->stopping) parts_->reactor->turn(INT64_MAX);
  parts_->stopping = false;
}

void RealHost::stop() { parts_->stopping = true; }

bool RealHost::run_until(const std::function<bool()>& predicate, Duration limit) {
  const int64_t end_ns = KernelReactor::clock_ns() + limit.count();
  while (!predicate()) {
    if (KernelReactor::clock_ns() >= end_ns) return false;
    parts_->reactor->turn(end_ns);
  }
  return true;
}

void RealHost::post_from_other_thread(Callback<void()> work) {
  bool first = false;
  {
    const std::lock_guard guard(parts_->others_lock);
    first = parts_->from_others.empty();
    parts_->from_others.push_back(std::move(work));
  }
  if (!first) return;
  const uint64_t one = 1;
  const ssize_t written = write(parts_->wake.get(), &one, sizeof one);
  SP_ASSERT(written == static_cast<ssize_t>(sizeof one) || errno == EAGAIN);
}

Status RealHost::on_signal(std::initializer_list<int> signals, Callback<void(int)> callback) {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : signals) sigaddset(&set, signal);
  if (const int number = pthread_sigmask(SIG_BLOCK, &set, nullptr); number != 0) {
    return Error(Code::invalid,
                 std::string("these signals cannot be blocked: ") + std::strerror(number));
  }
  OwnedFd fd(signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  if (fd.get() < 0) return Error(Code::failed, std::string("no signalfd: ") + std::strerror(errno));
  parts_->on_signal = std::make_shared<Callback<void(int)>>(std::move(callback));
  parts_->signal_watch.reset();
  parts_->signals = std::move(fd);
  parts_->signal_watch = parts_->reactor->watch_readable(
      parts_->signals.get(), [parts = parts_.get()] { parts->take_signal(); });
  return {};
}

}  // namespace sp::io

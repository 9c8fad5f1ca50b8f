#include "tools/cli/daemon.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

#include "platform/io/linux/real_host.h"
#include "platform/os/signals_linux.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {
// journald, and what else reads a socket or pipe, has times of its own.
bool nobody_adds_times() {
  struct stat status {};
  return isatty(STDERR_FILENO) != 0 ||
         (fstat(STDERR_FILENO, &status) == 0 && S_ISREG(status.st_mode));
}

// As the lines of Log::to_stderr, with the local time before them: 2026-12-22T03:04:05.678+0100.
void log_with_time(LogLevel level, std::string_view line) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  tm local{};
  localtime_r(&now.tv_sec, &local);
  char time[32] = {}, zone[8] = {};
  std::strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S", &local);
  std::strftime(zone, sizeof zone, "%z", &local);
  // fmt::print would end the process if the terminal is gone, or the file system is full.
  const std::string text = fmt::format("{}.{:03}{} {:7} {}\n", time, now.tv_nsec / 1000000, zone,
                                       log_level_name(level), line);
  std::fwrite(text.data(), 1, text.size(), stderr);
}

// From the reactor, so that systemd restarts a service whose reactor hangs: sd_watchdog_enabled(3).
void feed_watchdog(io::Timer& timer) {
  const char* const limit = std::getenv("WATCHDOG_USEC");
  const char* const process = std::getenv("WATCHDOG_PID");
  if (limit == nullptr || (process != nullptr && process != std::to_string(getpid()))) return;
  const std::chrono::microseconds interval(std::strtoll(limit, nullptr, 10) / 4);
  if (interval <= interval.zero() || interval > std::chrono::hours(24)) return;
  notify_supervisor("WATCHDOG=1");
  timer.arm(interval, [&timer] { feed_watchdog(timer); });
}
}  // namespace

void DaemonOptions::add(Options& options) {
  options.flag("--verbose", verbose, "Also log debug messages.");
  spin = io::spin_automatic;
  options.duration("--spin", spin,
                   "Under load, poll for this time (at most 10ms) before sleeping. 0 turns polling "
                   "off (default: 100us, unless the cores are full).");
  options.check([this]() -> Status {
    if (spin > std::chrono::milliseconds(10)) return Error(Code::invalid, "--spin: at most 10ms");
    return {};
  });
}

DaemonOptions DaemonOptions::on_node(const ClusterOptions& cluster) const {
  DaemonOptions options = *this;
  if (const auto config = cluster.load(); config.ok()) {
    if (const auto node = cluster.own(*config); node.ok()) options.reactor = node->reactor;
  }
  return options;
}

void let_signals_end() {
  const sigset_t ending = os::ending_signal_set();
  pthread_sigmask(SIG_UNBLOCK, &ending, nullptr);
}

void notify_supervisor(const std::string& message) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || (path[0] != '/' && path[0] != '@')) return;
  sockaddr_un address{};
  const size_t length = std::strlen(path);
  if (length >= sizeof address.sun_path) return;
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path, length);
  if (path[0] == '@') address.sun_path[0] = '\0';  // the abstract namespace: unix(7)
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  // Nobody listening is no fault of ours: the service runs on.
  (void)sendto(fd, message.data(), message.size(), MSG_NOSIGNAL,
               reinterpret_cast<const sockaddr*>(&address),
               static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length));
  close(fd);
}

io::Host& Daemon::host() { return real_.host(); }

void Daemon::ready(const std::string& status) {
  notify_supervisor((ready_ ? "STATUS=" : "READY=1\nSTATUS=") + status);
  if (!ready_) host().log.info("ready", {{"status", status}});
  ready_ = true;
}

void Daemon::finish(Status status) {
  if (finished_) return;
  finished_ = true;
  outcome_ = std::move(status);
  notify_supervisor("STOPPING=1");
  real_.stop();
}

void Daemon::signalled(int signal) {
  if (finished_ || (stopping_ && !ends_at_second_signal)) return;
  // A job that was broken off is not done, however often it was told to end.
  if (stopping_ || !on_stop)
    return finish(once_ ? Status(Error(Code::interrupted, "interrupted")) : Status());
  stopping_ = true;
  host().log.info("stopping", {{"signal", signal}});
  notify_supervisor("STOPPING=1");
  on_stop();
}

int run_daemon(const std::string& name, const DaemonOptions& options,
               const std::function<Result<std::shared_ptr<void>>(Daemon&)>& start) {
  io::RealHostOptions host_options;
  host_options.name = name;
  host_options.log_least = options.verbose ? LogLevel::debug
                           : options.once  ? LogLevel::warning
                                           : LogLevel::info;
  host_options.spin = options.spin;
  host_options.reactor = options.reactor;
  if (!options.once && nobody_adds_times()) host_options.log_sink = log_with_time;
  auto real = io::RealHost::create(std::move(host_options));
  if (!real.ok()) return fail(name, real.error());
  Daemon daemon(**real, name, options.once);
  if (const std::string& why = (*real)->why_epoll(); !why.empty())
    daemon.host().log.info("using epoll instead of io_uring", {{"why", why}});
  const Status signals =
      (*real)->on_signal(os::ending_signals(), [&daemon](int signal) { daemon.signalled(signal); });
  if (!signals.ok()) return fail(name, signals.error());
  std::signal(SIGPIPE,
              SIG_IGN);  // a peer that is gone is an error of the write, not the end of the process
  auto service = start(daemon);
  if (!service.ok()) return fail(name, service.error());
  io::Timer watchdog(daemon.host().reactor);
  feed_watchdog(watchdog);
  if (!daemon.finished_) (*real)->run();
  daemon.on_stop.reset();
  daemon.outlet_.reset();
  service = std::shared_ptr<void>();
  return daemon.outcome_.ok() ? exit_done : fail(name, daemon.outcome_.error());
}

}  // namespace sp::cli

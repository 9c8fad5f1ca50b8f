#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <thread>

#include "platform/base/checksum.h"
#include "platform/os/program_linux.h"
#include "tools/vcctl/guarded_hooks.h"

namespace sp::vcctl {

namespace {

// A guard sends one packet for each event. An outcome follows the first byte.
constexpr char guard_froze = 'F', guard_expired = 'E', guard_repeats = 'R', guard_thawed = 'T';
constexpr char hook_succeeded = '0', hook_failed = '1', hook_hung = '2', hook_not_started = '3';
constexpr int guard_socket = 3;

struct Guard {
  [[noreturn]] void run(int socket) const;
  Status await_turn() const;
  Status run_hook(const char* action) const;
  static void tell(char event, const Status& outcome);

  std::string path;
  std::vector<std::string> volumes, environment;
  std::chrono::seconds timeout;
  bool freezes;
  uint64_t machine;  // the same for all guards of one virtual machine
};

// The guard of a killed command may still run, and its thaw would end our freeze. So each guard
// holds the abstract socket of its machine until it exits.
Status Guard::await_turn() const {
  constexpr int calls_of_a_guard = 3;
  sockaddr_un address{.sun_family = AF_UNIX};
  fmt::format_to_n(address.sun_path + 1, sizeof address.sun_path - 1, "sp-freeze.{:x}", machine);
  const int turn = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
  const auto deadline = std::chrono::steady_clock::now() + calls_of_a_guard * timeout;
  while (::bind(turn, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    if (errno != EADDRINUSE || std::chrono::steady_clock::now() >= deadline)
      return Error(Code::timed_out, "was left out, because an earlier freeze has not ended");
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return {};
}

Status Guard::run_hook(const char* action) const {
  using namespace std::chrono_literals;
  sigset_t none;
  sigemptyset(&none);
  os::Program program{
      .path = path,
      .words = {path, action},
      .environment = environment,
      .descriptors = {{STDIN_FILENO, os::Program::null_device}, {STDOUT_FILENO, STDERR_FILENO}},
      .only_standard_descriptors = true,
      .group = os::Program::Group::own,
      .blocked_signals = none,
      .default_signals = {SIGPIPE}};
  program.words.insert(program.words.end(), volumes.begin(), volumes.end());
  pid_t child = 0;
  if (const int number = os::start_program(program, child); number != 0)
    return Error(Code::not_found, fmt::format("cannot be run: {}", std::strerror(number)));
  const auto ends_within = [child](std::chrono::seconds limit, int& status) {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    for (auto pause = 1ms; waitpid(child, &status, WNOHANG) != child;
         pause = std::min(pause + 1ms, 20ms)) {
      if (std::chrono::steady_clock::now() >= deadline) return false;
      std::this_thread::sleep_for(pause);
    }
    return true;
  };
  int status = 0;
  if (ends_within(timeout, status)) return os::program_outcome(status);
  kill(-child, SIGKILL);
  ends_within(1s, status);  // one that waits in the kernel must not delay the thaw
  return Error(Code::timed_out,
               fmt::format("took longer than {}s, and was killed", timeout.count()));
}

void Guard::tell(char event, const Status& outcome) {
  std::string packet{event, hook_succeeded};
  if (!outcome.ok()) {
    const Code code = outcome.error().code();
    packet[1] = code == Code::timed_out   ? hook_hung
                : code == Code::not_found ? hook_not_started
                                          : hook_failed;
    packet += outcome.error().message();
  }
  ::send(guard_socket, packet.data(), packet.size(), MSG_NOSIGNAL);
}

void Guard::run(int socket) const {
  setsid();
  std::signal(SIGCHLD, SIG_DFL);
  // With a copy of another guard's socket, that guard would not see the end of the command.
  dup2(socket, guard_socket);
  closefrom(guard_socket + 1);
  dup2(STDERR_FILENO, STDOUT_FILENO);
  const Status turn = await_turn();
  if (freezes) {
    const Status frozen = turn.ok() ? run_hook("freeze") : turn;
    tell(guard_froze, frozen);
    pollfd command{guard_socket, POLLIN, 0};
    const auto limit_ms = static_cast<int>(std::chrono::milliseconds(timeout).count());
    if (frozen.ok() && ::poll(&command, 1, limit_ms) <= 0) tell(guard_expired, {});
  }
  Status thawed = run_hook("thaw");
  // When systemd stops the unit, it sends one SIGTERM to each process, also to the hook.
  if (!thawed.ok() && thawed.error().code() != Code::timed_out) {
    tell(guard_repeats, thawed);
    thawed = run_hook("thaw");
  }
  tell(guard_thawed, thawed);
  _exit(0);
}

class GuardedFreeze final : public keeper::Freeze {
 public:
  GuardedFreeze(pid_t guard, int socket) : guard_(guard), socket_(socket) {}
  GuardedFreeze(const GuardedFreeze&) = delete;
  GuardedFreeze& operator=(const GuardedFreeze&) = delete;
  ~GuardedFreeze() override {
    close(socket_);
    waitpid(guard_, nullptr, state_.thawed ? 0 : WNOHANG);
  }

  const State& poll() override {
    std::array<char, 512> packet{};
    while (!state_.thawed) {
      const ssize_t size = recv(socket_, packet.data(), packet.size(), MSG_DONTWAIT);
      if (size < 0 && (errno == EAGAIN || errno == EINTR)) break;
      if (size >= 2) {
        note({packet.data(), static_cast<size_t>(size)});
        continue;
      }
      state_.thawed = Status(Error(Code::failed, "was lost with the process that ran it"));
      if (!state_.frozen) state_.frozen = state_.thawed;
    }
    return state_;
  }
  void thaw() override { shutdown(socket_, SHUT_WR); }

 private:
  void note(std::string_view packet) {
    Status outcome;
    const Code code = packet[1] == hook_hung          ? Code::timed_out
                      : packet[1] == hook_not_started ? Code::not_found
                                                      : Code::failed;
    if (packet[1] != hook_succeeded) outcome = Error(code, std::string(packet.substr(2)));
    if (packet[0] == guard_froze) state_.frozen = outcome;
    if (packet[0] == guard_expired) state_.has_expired = true;
    if (packet[0] == guard_repeats) state_.first_thaw = outcome;
    if (packet[0] == guard_thawed) state_.thawed = outcome;
  }

  const pid_t guard_;
  const int socket_;
  State state_;
};

Result<std::unique_ptr<keeper::Freeze>> start_guard(const Guard& guard) {
  const auto failure = [](int number) {
    return Error(Code::failed, fmt::format("cannot be run: {}", std::strerror(number)));
  };
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return failure(errno);
  // The guard keeps all signals blocked, from its first instruction on.
  sigset_t all, before;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  const pid_t child = fork();
  if (child == 0) guard.run(ends[1]);
  const int number = errno;
  sigprocmask(SIG_SETMASK, &before, nullptr);
  close(ends[1]);
  if (child > 0)
    return std::unique_ptr<keeper::Freeze>(std::make_unique<GuardedFreeze>(child, ends[0]));
  close(ends[0]);
  return failure(number);
}

}  // namespace

Result<std::string> GuardedHooks::find(const std::string& name) {
  if (config_path_.empty()) {
    SP_TRY(const cli::Config config, remote_.config());
    config_path_ = config.path;
    if (const auto own = remote_.own(config); own.ok()) node_ = std::to_string(own->id);
  }
  const std::string path = std::filesystem::path(config_path_).parent_path() / "freeze" / name;
  std::error_code ignored;
  if (access(path.c_str(), X_OK) == 0 && std::filesystem::is_regular_file(path, ignored))
    return path;
  return Error(Code::not_found, fmt::format("cannot be run: {} is no executable file", path));
}

std::vector<std::string> GuardedHooks::environment_for(const care::Entity& entity) const {
  std::vector<std::string> environment{"SP_CONFIG=" + config_path_, "SP_VC_ENTITY=" + entity.name};
  if (!node_.empty()) environment.push_back("SP_NODE=" + node_);
  return environment;
}

Result<std::unique_ptr<keeper::Freeze>> GuardedHooks::begin(const keeper::HookJob& job) {
  SP_TRY(const std::string path, find(job.hook));
  Guard guard{path,
              {},
              environment_for(*job.entity),
              std::chrono::seconds(job.timeout_s),
              job.wants_point,
              crc64(as_bytes(config_path_ + "\n" + job.entity->name))};
  for (const care::Row& volume : job.entity->volumes)
    guard.volumes.push_back(care::shown_volume(volume));
  return start_guard(guard);
}

}  // namespace sp::vcctl

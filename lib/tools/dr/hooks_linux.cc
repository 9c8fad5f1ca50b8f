#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <thread>

#include "platform/os/program_linux.h"
#include "tools/dr/hooks.h"

namespace sp::dr {

namespace {

Result<pid_t> spawn_hook(const Hook& hook) {
  os::Program program{
      .path = hook.path,
      .words = {hook.path},
      .environment = hook.environment,
      .descriptors = {{STDIN_FILENO, os::Program::null_device}, {STDOUT_FILENO, STDERR_FILENO}},
      .group = os::Program::Group::own,
      .default_signals = {SIGPIPE}};
  for (const std::string& argument : hook.arguments) program.words.push_back(argument);
  pid_t child = 0;
  const int number = os::start_program(program, child);
  if (number == 0) return child;
  return Error(Code::failed, fmt::format("cannot be run: {}", std::strerror(number)));
}

Status wait_for_hook(pid_t child, io::Duration timeout, const std::function<Status()>& meanwhile) {
  using namespace std::chrono_literals;
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  int status = 0;
  for (auto pause = 1ms;; pause = std::min(pause + 1ms, 100ms)) {
    const pid_t ended = waitpid(child, &status, WNOHANG);
    if (ended == child) break;
    if (ended < 0) return Error(Code::failed, fmt::format("was lost: {}", std::strerror(errno)));
    Status goes_on = meanwhile();
    if (goes_on.ok() && std::chrono::steady_clock::now() >= deadline)
      goes_on = Error(Code::timed_out, "took longer than the plan's hook-timeout, and was killed");
    if (!goes_on.ok()) {
      kill(-child, SIGKILL);
      waitpid(child, &status, 0);
      return goes_on;
    }
    std::this_thread::sleep_for(pause);
  }
  return os::program_outcome(status);
}

}  // namespace

std::string hook_path(const std::string& config_path, const std::string& name) {
  return std::filesystem::path(config_path).parent_path() / "dr" / name;
}

Status check_hook(const std::string& path) {
  std::error_code ignored;
  if (access(path.c_str(), X_OK) == 0 && std::filesystem::is_regular_file(path, ignored)) return {};
  return Error(Code::not_found, fmt::format("the hook {} is not there, or cannot be run", path));
}

Status run_hook(const Hook& hook, const std::function<Status()>& meanwhile) {
  const auto child = spawn_hook(hook);
  Status status = child.ok() ? wait_for_hook(*child, hook.timeout, meanwhile) : child.error();
  if (status.ok()) return {};
  const size_t shown = std::min<size_t>(hook.arguments.size(), 3);
  return Error(status.error().code(),
               fmt::format("'{} {}' {}", hook.path,
                           fmt::join(hook.arguments.data(), hook.arguments.data() + shown, " "),
                           status.error().message()));
}

}  // namespace sp::dr

#include "tools/cli/freeze_hook.h"

#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

// Held back while this lives.
class NoSignals {
 public:
  NoSignals() {
    sigset_t set;
    sigemptyset(&set);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) sigaddset(&set, signal);
    sigprocmask(SIG_BLOCK, &set, &before_);
  }
  ~NoSignals() { sigprocmask(SIG_SETMASK, &before_, nullptr); }
  NoSignals(const NoSignals&) = delete;
  const sigset_t& before() const { return before_; }

 private:
  sigset_t before_;
};

// In a process group of its own, so that a key that interrupts us does not interrupt it.
Status run(const std::string& hook, const char* what, const std::vector<std::string>& volumes,
           const NoSignals& signals) {
  const std::string command = hook + " \"$@\"";
  std::vector<const char*> arguments{"sh", "-c", command.c_str(), "sh", what};
  for (const auto& volume : volumes) arguments.push_back(volume.c_str());
  arguments.push_back(nullptr);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
  posix_spawnattr_setsigmask(&attributes, &signals.before());
  pid_t child = 0;
  const int number = posix_spawn(&child, "/bin/sh", nullptr, &attributes,
                                 const_cast<char**>(arguments.data()), environ);
  posix_spawnattr_destroy(&attributes);
  const auto failed = [&](const std::string& why) {
    return Error(Code::failed, fmt::format("'{} {}' {}", hook, what, why));
  };
  if (number != 0) return failed(std::string("cannot be run: ") + std::strerror(number));
  int status = 0;
  while (waitpid(child, &status, 0) < 0)
    if (errno != EINTR) return failed(std::string("was lost: ") + std::strerror(errno));
  if (WIFSIGNALED(status)) return failed(fmt::format("was ended by signal {}", WTERMSIG(status)));
  if (WEXITSTATUS(status) != 0) return failed(fmt::format("failed with {}", WEXITSTATUS(status)));
  return {};
}

}  // namespace

int while_frozen(const std::string& program, const std::string& hook,
                 const std::vector<std::string>& volumes, const std::function<int()>& work) {
  if (hook.empty()) return work();
  const NoSignals signals;
  const Status frozen = run(hook, "freeze", volumes, signals);
  int code = frozen.ok() ? work() : fail(program, Error(frozen.error()).with("nothing was done"));
  if (const Status thawed = run(hook, "thaw", volumes, signals); !thawed.ok()) {
    const int failed = fail(
        program, Error(thawed.error()).with("what was brought to rest may still be: thaw it now"));
    if (code == exit_done) code = failed;
  }
  return code;
}

}  // namespace sp::cli

#include "platform/os/program_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

namespace sp::os {

namespace {

// posix_spawn takes `char*`, but writes through none of them.
std::vector<char*> pointers_to(const std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (const std::string& text : texts) pointers.push_back(const_cast<char*>(text.c_str()));
  return pointers;
}

std::vector<char*> environment_with(const std::vector<std::string>& settings) {
  std::vector<char*> environment = pointers_to(settings);
  for (char** ours = environ; ours != nullptr && *ours != nullptr; ++ours) {
    const std::string_view name(*ours, std::strcspn(*ours, "=") + 1);
    const auto replaces = [name](const std::string& setting) { return setting.starts_with(name); };
    if (std::ranges::none_of(settings, replaces)) environment.push_back(*ours);
  }
  environment.push_back(nullptr);
  return environment;
}

void set_descriptors(const Program& program, posix_spawn_file_actions_t& actions) {
  for (const Program::Descriptor& descriptor : program.descriptors) {
    if (descriptor.from == Program::null_device) {
      const int flags = descriptor.number == STDIN_FILENO ? O_RDONLY : O_WRONLY;
      ::posix_spawn_file_actions_addopen(&actions, descriptor.number, "/dev/null", flags, 0);
    } else {
      ::posix_spawn_file_actions_adddup2(&actions, descriptor.from, descriptor.number);
    }
  }
  if (program.only_standard_descriptors)
    ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
}

void set_group_and_signals(const Program& program, posix_spawnattr_t& attributes) {
  int flags = 0;
  if (program.group == Program::Group::own) flags |= POSIX_SPAWN_SETPGROUP;
  if (program.group == Program::Group::own_session) flags |= POSIX_SPAWN_SETSID;
  if (program.blocked_signals) {
    ::posix_spawnattr_setsigmask(&attributes, &*program.blocked_signals);
    flags |= POSIX_SPAWN_SETSIGMASK;
  }
  if (!program.default_signals.empty()) {
    sigset_t signals;
    sigemptyset(&signals);
    for (const int number : program.default_signals) sigaddset(&signals, number);
    ::posix_spawnattr_setsigdefault(&attributes, &signals);
    flags |= POSIX_SPAWN_SETSIGDEF;
  }
  ::posix_spawnattr_setflags(&attributes, static_cast<short>(flags));
}

}  // namespace

int start_program(const Program& program, pid_t& child) {
  SP_ASSERT(!program.words.empty());
  std::vector<char*> arguments = pointers_to(program.words);
  arguments.push_back(nullptr);
  const std::vector<char*> environment = environment_with(program.environment);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  set_descriptors(program, actions);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  set_group_and_signals(program, attributes);
  const int failure = program.path.empty()
                          ? ::posix_spawnp(&child, program.words.front().c_str(), &actions,
                                           &attributes, arguments.data(), environment.data())
                          : ::posix_spawn(&child, program.path.c_str(), &actions, &attributes,
                                          arguments.data(), environment.data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  return failure;
}

Status program_outcome(int wait_status) {
  if (WIFSIGNALED(wait_status))
    return Error(Code::failed, fmt::format("was ended by signal {}", WTERMSIG(wait_status)));
  if (WEXITSTATUS(wait_status) == 0) return {};
  return Error(Code::failed, fmt::format("failed with {}", WEXITSTATUS(wait_status)));
}

Status run_program(const Program& program) {
  pid_t child = 0;
  if (const int failure = start_program(program, child); failure != 0)
    return Error(Code::failed, std::string("cannot be run: ") + std::strerror(failure));
  int wait_status = 0;
  while (::waitpid(child, &wait_status, 0) < 0) {
    const int failure = errno;
    if (failure != EINTR)
      return Error(Code::failed, std::string("was lost: ") + std::strerror(failure));
  }
  return program_outcome(wait_status);
}

}  // namespace sp::os

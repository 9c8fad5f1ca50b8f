#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <string>

#include "platform/os/os_linux.h"
#include "platform/os/program_linux.h"

namespace sp::os {
namespace {

Program shell(const std::string& script) {
  return {.path = "/bin/sh", .words = {"sh", "-c", script}};
}

std::string failure_of(const Program& program) {
  const Status outcome = run_program(program);
  return outcome.ok() ? "none" : outcome.error().message();
}

std::string output_of(Program program) {
  const Fd file(::memfd_create("output", MFD_CLOEXEC));
  program.descriptors.insert(program.descriptors.begin(), {STDOUT_FILENO, file.number()});
  REQUIRE_EQ(failure_of(program), "none");
  std::string text(4096, '\0');
  const ssize_t count = ::pread(file.number(), text.data(), text.size(), 0);
  REQUIRE(count >= 0);
  text.resize(static_cast<size_t>(count));
  return text;
}

// Reads a set of signals from the child's /proc/self/status. A shell would change the sets.
bool has_signal(Program program, const std::string& set, int number) {
  program.words = {"grep", set, "/proc/self/status"};
  const std::string line = output_of(program);
  return ((std::stoull(line.substr(set.size() + 1), nullptr, 16) >> (number - 1)) & 1U) != 0;
}

TEST_CASE("the outcome of a program says how it ended") {
  CHECK_EQ(failure_of(shell("exit 0")), "none");
  CHECK_EQ(failure_of(shell("exit 3")), "failed with 3");
  CHECK_EQ(failure_of(shell("kill -KILL $$")), "was ended by signal 9");
  CHECK_EQ(failure_of({.words = {"/nonexistent/program"}}),
           "cannot be run: No such file or directory");
}

TEST_CASE("only a program without a path is looked up in PATH") {
  CHECK_EQ(output_of({.words = {"printf", "%s|", "a b", "", "$c"}}), "a b||$c|");
  pid_t child = 0;
  CHECK_EQ(start_program({.path = "printf", .words = {"printf", ""}}, child), ENOENT);
}

TEST_CASE("a setting replaces the variable of exactly its name, and the others are inherited") {
  ::setenv("SP_PROGRAM_TEST", "old", 1);
  ::setenv("SP_PROGRAM", "kept", 1);
  const Program program{.words = {"printenv", "SP_PROGRAM_TEST", "SP_PROGRAM", "SP_PROGRAM_NEW"},
                        .environment = {"SP_PROGRAM_TEST=new", "SP_PROGRAM_NEW=added"}};
  CHECK_EQ(output_of(program), "new\nkept\nadded\n");
  ::unsetenv("SP_PROGRAM_TEST");
  ::unsetenv("SP_PROGRAM");
}

TEST_CASE("descriptors are duplicated in order, and the null device can be read and written") {
  Program program = shell("cat && echo lost && echo kept >&2");
  program.descriptors = {{STDIN_FILENO, Program::null_device},
                         {STDERR_FILENO, STDOUT_FILENO},
                         {STDOUT_FILENO, Program::null_device}};
  CHECK_EQ(output_of(program), "kept\n");
}

TEST_CASE("a child inherits other descriptors unless it is limited to the standard ones") {
  const Fd inheritable(::open("/dev/null", O_RDONLY));
  REQUIRE(inheritable.number() > STDERR_FILENO);
  Program program = shell("test -e /proc/self/fd/" + std::to_string(inheritable.number()));
  CHECK_EQ(failure_of(program), "none");
  program.only_standard_descriptors = true;
  CHECK_EQ(failure_of(program), "failed with 1");
}

TEST_CASE("a child gets the process group and the session that were asked for") {
  using Group = Program::Group;
  for (const Group group : {Group::inherited, Group::own, Group::own_session}) {
    pid_t child = 0;
    REQUIRE_EQ(start_program({.words = {"sleep", "600"}, .group = group}, child), 0);
    CHECK_EQ(::getpgid(child), group == Group::inherited ? ::getpgid(0) : child);
    CHECK_EQ(::getsid(child), group == Group::own_session ? child : ::getsid(0));
    ::kill(child, SIGKILL);
    CHECK_EQ(::waitpid(child, nullptr, 0), child);
  }
}

TEST_CASE("a child inherits blocked signals unless it is given its own set") {
  sigset_t blocked;
  sigemptyset(&blocked);
  const Program with_none_blocked{.blocked_signals = blocked};
  sigaddset(&blocked, SIGUSR1);
  sigset_t before;
  ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
  CHECK(has_signal({}, "SigBlk", SIGUSR1));
  CHECK_FALSE(has_signal(with_none_blocked, "SigBlk", SIGUSR1));
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST_CASE("a child inherits an ignored signal unless it is to get the default action") {
  const auto before = std::signal(SIGPIPE, SIG_IGN);
  CHECK(has_signal({}, "SigIgn", SIGPIPE));
  CHECK_FALSE(has_signal({.default_signals = {SIGPIPE}}, "SigIgn", SIGPIPE));
  CHECK((std::signal(SIGPIPE, before) == SIG_IGN));
}

}  // namespace
}  // namespace sp::os

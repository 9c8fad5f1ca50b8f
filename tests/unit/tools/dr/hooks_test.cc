// Calls of hooks at the same time, with real shells that meet in a folder.
#include "tools/dr/hooks.h"

#include <doctest/doctest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "backup/sites/dr_hook_file.h"

namespace sp::dr {
namespace {

using namespace std::chrono_literals;

struct HookFolder {
  HookFolder() { REQUIRE(mkdtemp(path.data()) != nullptr); }
  ~HookFolder() { std::filesystem::remove_all(path); }
  HookFolder(const HookFolder&) = delete;
  HookFolder& operator=(const HookFolder&) = delete;

  // The exit codes of `count` calls. The script gets its number in $1.
  std::string codes(int count, const std::string& script) const {
    std::vector<Hook> calls;
    calls.reserve(static_cast<size_t>(count));
    for (int number = 0; number < count; ++number)
      calls.push_back({"/bin/sh", {"-c", "cd $0; " + script, path, std::to_string(number)}, {}});
    const auto ends = run_hooks(calls, rules);
    if (!ends.ok()) return ends.error().message();
    std::string text;
    for (const HookEnd& end : *ends) {
      CHECK_EQ(end.status.ok(), end.exit_code == 0);
      const bool is_killed = !end.status.ok() && end.status.error().code() == Code::timed_out;
      text += is_killed ? "K" : std::to_string(end.exit_code);
    }
    return text;
  }
  bool has(const char* name) const { return std::filesystem::exists(path + "/" + name); }

  std::string path = std::filesystem::temp_directory_path() / "sp-hooks.XXXXXX";
  HookRules rules{.at_once = 3, .timeout = 60s, .meanwhile = [] { return Status(); }};
};

TEST_CASE("hooks and their children end when the command is killed") {
  HookFolder folder;
  std::array<int, 2> held{};  // the hooks inherit its writing end
  REQUIRE(pipe(held.data()) == 0);
  folder.rules.meanwhile = [&folder] {
    if (folder.has("begun.0") && folder.has("begun.1")) kill(getpid(), SIGKILL);
    return Status();
  };
  const pid_t command = fork();
  if (command == 0) _exit(folder.codes(2, "sleep 100 & touch begun.$1; wait").empty() ? 1 : 2);
  close(held[1]);
  int status = 0;
  REQUIRE(waitpid(command, &status, 0) == command);
  CHECK(WIFSIGNALED(status));
  pollfd end{held[0], POLLIN, 0};
  CHECK(poll(&end, 1, 60'000) == 1);
  close(held[0]);
}

TEST_CASE("as many calls as allowed run at once, and no more") {
  const HookFolder folder;
  CHECK_EQ(folder.codes(6, R"(touch begun.$1 runs.$1
                              [ $(ls | grep -c runs) -le 3 ] || exit 1
                              until [ $(ls | grep -c begun) -ge $(($1 / 3 * 3 + 3)) ]; do
                                sleep 0.01
                              done
                              rm runs.$1)"),
           "000000");
}

TEST_CASE("the calls behind one that waits or fails go on") {
  HookFolder folder;
  folder.rules.at_once = 2;
  CHECK_EQ(folder.codes(5, R"([ $1 != 1 ] || exit 7
                              touch done.$1
                              until [ $1 != 0 -o -e done.4 ]; do sleep 0.01; done)"),
           "07000");
}

TEST_CASE("calls that hang are killed, and the next call takes their place") {
  HookFolder folder;
  folder.rules.timeout = 20ms;
  CHECK_EQ(folder.codes(4, "sleep 600"), "KKKK");
}

TEST_CASE("a lost lock ends all calls, and begins no more") {
  HookFolder folder;
  folder.rules.meanwhile = [&]() -> Status {
    return folder.has("2") ? Error(Code::transient, "lost") : Status();
  };
  CHECK_EQ(folder.codes(4, "touch $1; sleep 600"), "lost");
  CHECK_FALSE(folder.has("3"));
}

TEST_CASE("the calls of one step share a cache, and the next step has an empty one") {
  HookFolder folder;
  folder.rules.at_once = 1;
  for (int step = 0; step < 2; ++step)
    CHECK_EQ(folder.codes(3, "echo >>$SP_DR_CACHE; exit $(wc -l <$SP_DR_CACHE)"), "123");
}

TEST_CASE("the file of a hook tells why it cannot run, and whether it has the interface") {
  const HookFolder folder;
  const std::string path = folder.path + "/vm";
  const auto fault = [&](const char* text) {
    std::ofstream(path) << text;
    const Status file = sites::check_hook_file(path);
    CHECK_EQ(check_hook(path).ok(), file.ok());
    return file.ok() ? "" : file.error().message().substr(file.error().message().find(": ") + 2);
  };
  CHECK(sites::check_hook_file(path).error().code() == Code::not_found);
  CHECK_EQ(fault("#!/bin/sh\n"), "make it executable with 'chmod +x'");
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  CHECK_EQ(fault("#!/bin/sh\r\n"), "convert the ends of its lines from CRLF to LF");
  CHECK_EQ(fault("#! /no/shell -e\n"), "install /no/shell, which its first line names");
  CHECK(sites::check_hook_interface(path).error().code() == Code::invalid);
  CHECK(sites::check_hook_interface(path + "-of-another-computer").ok());
  CHECK_EQ(fault("#!/bin/sh -e\n# sp-dr-hook: 2\n"), "");
  CHECK(sites::check_hook_interface(path).ok());
  CHECK_EQ(sites::at_once_of_hook(path), 1);
  for (const auto& [words, count] : {std::pair{"8", 8}, {"0", 1}, {"many", 1}, {"5000", 1000}}) {
    std::ofstream(path) << "#!/bin/sh\n# sp-dr-at-once: " << words << "\n";
    CHECK_EQ(sites::at_once_of_hook(path), count);
  }
}

}  // namespace
}  // namespace sp::dr

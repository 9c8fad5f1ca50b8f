#include "tools/cli/freeze_hook.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <sstream>

#include "tools/cli/exit_code.h"

using namespace sp::cli;

namespace {

volatile std::sig_atomic_t signalled = 0;

struct Notes {
  ~Notes() { unlink(path.c_str()); }
  // A hook that notes what it is called with, then runs `more` with it as $1.
  std::string hook(const std::string& more = "true") const {
    return "note() { echo \"$@\" >> " + path + "; " + more + "; }; note";
  }
  void add(const char* line) const { std::ofstream(path, std::ios::app) << line << '\n'; }
  std::string text() const {
    std::ostringstream all;
    all << std::ifstream(path).rdbuf();
    return all.str();
  }
  std::string path = "/tmp/sp-freeze-hook-test." + std::to_string(getpid());
};

}  // namespace

TEST_CASE("volumes are frozen before, and thawed after, whatever the outcome") {
  for (const int outcome : {exit_done, exit_transient}) {
    const Notes notes;
    const int code = while_frozen("test", notes.hook(), {"db", "a b"}, [&] {
      notes.add("taken");
      return outcome;
    });
    CHECK_EQ(code, outcome);
    CHECK_EQ(notes.text(), "freeze db a b\ntaken\nthaw db a b\n");
  }
  CHECK_EQ(while_frozen("test", "", {"db"}, [] { return 7; }), 7);
}

TEST_CASE("what cannot be frozen is thawed, and nothing is done") {
  const Notes notes;
  const auto never = [] {
    FAIL("was done");
    return 0;
  };
  CHECK_EQ(while_frozen("test", notes.hook("[ $1 != freeze ]"), {"db"}, never), exit_failed);
  CHECK_EQ(notes.text(), "freeze db\nthaw db\n");
  CHECK_EQ(while_frozen("test", "/nowhere/hook", {"db"}, never), exit_failed);
}

TEST_CASE("what does not thaw is a failure, though the snapshot is there") {
  const Notes notes;
  CHECK_EQ(while_frozen("test", notes.hook("[ $1 != thaw ]"), {"db"}, [] { return 0; }),
           exit_failed);
}

TEST_CASE("a signal waits until all is thawed") {
  const Notes notes;
  signalled = 0;
  const auto before = std::signal(SIGTERM, [](int) { signalled = 1; });
  while_frozen("test", notes.hook(), {"db"}, [] {
    std::raise(SIGTERM);
    return signalled == 0 ? 0 : 1;
  });
  std::signal(SIGTERM, before);
  CHECK_EQ(signalled, 1);
  CHECK_EQ(notes.text(), "freeze db\nthaw db\n");
}

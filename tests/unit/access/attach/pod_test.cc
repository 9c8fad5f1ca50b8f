#include <doctest/doctest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "access/attach/pod_linux.h"
#include "platform/os/signals_linux.h"

namespace sp::attach {

namespace {

// Pods as processes. Their services report through a pipe when they begin and when they end.
class Pods {
 public:
  struct Report {
    pid_t service = 0;
    char text[4] = {};  // the pod; '+' or '-'; 's' for a successor
  };

  Pods() : folder_(std::filesystem::temp_directory_path() / "sp-pods.XXXXXX") {
    REQUIRE(::mkdtemp(folder_.data()) != nullptr);
    int ends[2];
    REQUIRE(::pipe(ends) == 0);
    reports_ = os::Fd(ends[0]);
    reporter_ = os::Fd(ends[1]);
  }
  ~Pods() {
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }

  pid_t start(char name) {
    const std::string own = folder_ + '/' + name;
    REQUIRE(os::make_folder(own).ok());
    const pid_t pod = ::fork();
    REQUIRE(pod >= 0);
    if (pod > 0) return pod;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    const auto code =
        run_in_pod(own, folder_ + "/run", [&](const PodRun& run) { return serve(name, run); });
    ::_exit(code.ok() ? *code : 1);
  }

  pid_t expect(const std::string& text) {
    Report report;
    REQUIRE(::read(reports_.number(), &report, sizeof report) == ssize_t{sizeof report});
    REQUIRE(std::string(report.text) == text);
    return report.service;
  }

  static int end(pid_t pod, int signal) {
    int outcome = -1;
    ::kill(pod, signal);
    ::waitpid(pod, &outcome, 0);
    return outcome;
  }

 private:
  int serve(char name, const PodRun& run) {
    Report report{::getpid(), {name, '+', run.is_successor ? 's' : '\0'}};
    if (::write(reporter_.number(), &report, sizeof report) < 0) return 1;
    const sigset_t endings = os::ending_signal_set();
    ::sigwaitinfo(&endings, nullptr);
    report = {::getpid(), {name, '-'}};
    return ::write(reporter_.number(), &report, sizeof report) < 0 ? 1 : 0;
  }

  std::string folder_;
  os::Fd reports_, reporter_;
};

}  // namespace

TEST_CASE_FIXTURE(Pods, "a pod starts its service again after a crash, and ends after it") {
  const pid_t pod = start('a');
  ::kill(expect("a+"), SIGKILL);
  expect("a+");
  CHECK(end(pod, SIGTERM) == 0);
  expect("a-");
}

TEST_CASE_FIXTURE(Pods, "a new pod takes over once, and the old one returns if the new one ends") {
  const pid_t old = start('a');
  expect("a+");
  const pid_t next = start('b');
  expect("a-");
  expect("b+s");
  end(next, SIGKILL);
  expect("a+");

  // The container of the new pod starts again, and waits this time.
  const pid_t again = start('b');
  CHECK(end(old, SIGTERM) == 0);
  expect("a-");
  expect("b+");
  CHECK(end(again, SIGTERM) == 0);
}

}  // namespace sp::attach

#include "access/attach/pod_linux.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "platform/os/program_linux.h"
#include "platform/os/signals_linux.h"

namespace sp::attach {

namespace {

constexpr long turn_look_ms = 100;
constexpr long restart_pause_ms = 500;  // a pod that stands by looks several times meanwhile

// Two locks: that of the turn, and that of a new pod which waits for the turn.
class PodTurn {
 public:
  PodTurn(os::Fd turn, os::Fd wish) : turn_(std::move(turn)), wish_(std::move(wish)) {
    ::sigprocmask(SIG_BLOCK, &endings_, nullptr);
  }

  bool is_ending() const { return is_ending_; }
  void pause(long length_ms) {
    const timespec length{0, length_ms * 1'000'000};
    if (::sigtimedwait(&endings_, nullptr, &length) > 0) is_ending_ = true;
  }

  // Whether another pod had the turn.
  bool demand() {
    if (try_lock(turn_, LOCK_EX)) return false;
    log_.info("taking over from the older pod of this worker");
    while (!is_ending_ && !(try_lock(wish_, LOCK_EX) && try_lock(turn_, LOCK_EX)))
      pause(turn_look_ms);
    ::flock(wish_.number(), LOCK_UN);
    return true;
  }

  void stand_by() {
    for (bool has_told = false; !is_ending_; pause(turn_look_ms)) {
      if (!is_demanded() && try_lock(turn_, LOCK_EX)) return;
      if (!std::exchange(has_told, true)) log_.info("standing by while another pod serves");
    }
  }

  // Waits for the end of the child, and gives up the turn.
  void supervise(pid_t child) {
    int outcome = 0;
    for (bool is_stopped = false; ::waitpid(child, &outcome, WNOHANG) == 0; pause(turn_look_ms))
      if ((is_ending_ || is_demanded()) && !std::exchange(is_stopped, true)) ::kill(child, SIGTERM);
    ::flock(turn_.number(), LOCK_UN);
    if (const Status status = os::program_outcome(outcome); !status.ok())
      log_.error("the service has ended", {{"how", status.error().message()}});
  }

 private:
  static bool try_lock(const os::Fd& file, int kind) {
    return ::flock(file.number(), kind | LOCK_NB) == 0;
  }
  bool is_demanded() const {
    if (!try_lock(wish_, LOCK_SH)) return true;
    ::flock(wish_.number(), LOCK_UN);
    return false;
  }

  const os::Fd turn_, wish_;
  const sigset_t endings_ = os::ending_signal_set();
  Log log_ = Log::to_stderr("sp-block");
  bool is_ending_ = false;
};

}  // namespace

void PodRun::note(Log& log, BlockService::Progress progress) const {
  using Progress = BlockService::Progress;
  const std::string file = folder + "/serving";
  if (::access(file.c_str(), F_OK) == 0) return;
  if (progress == Progress::no_answer && is_successor) {
    log.error("the cluster does not answer, so the older pod gets the devices back");
    ::kill(::getpid(), SIGTERM);
  }
  // An upgrade goes on to the next worker once the file exists.
  if (progress == Progress::no_answer || (is_successor && progress != Progress::all_devices))
    return;
  if (const Status written = os::write_small_file(file, ""); !written.ok())
    log.error("the pod cannot become ready", {{"why", written.error().message()}});
}

Result<int> run_in_pod(const std::string& pod_folder, const std::string& run_folder,
                       const std::function<int(const PodRun&)>& serve) {
  SP_CHECK(os::make_folder(run_folder));
  SP_TRY(os::Fd turn_file, os::open_fd(run_folder + "/turn", O_RDWR | O_CREAT));
  SP_TRY(os::Fd wish_file, os::open_fd(run_folder + "/turn-wanted", O_RDWR | O_CREAT));
  PodTurn turn(std::move(turn_file), std::move(wish_file));
  const std::string started_file = pod_folder + "/started";
  const bool is_first_start = ::access(started_file.c_str(), F_OK) != 0;
  SP_CHECK(os::write_small_file(started_file, ""));
  PodRun run{pod_folder, is_first_start && turn.demand()};
  if (!is_first_start) turn.stand_by();
  while (!turn.is_ending()) {
    const pid_t child = ::fork();
    if (child < 0) return os::system_error("start the service", errno);
    if (child == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      return serve(run);
    }
    turn.supervise(child);
    run.is_successor = false;
    if (!turn.is_ending()) turn.pause(restart_pause_ms);
    turn.stand_by();
  }
  return 0;
}

}  // namespace sp::attach

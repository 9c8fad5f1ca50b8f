// VolumeWork: what a command does with one volume or snapshot that it has for itself: attaches it,
// says on a terminal how far the work is, gives it back, and ends the program. Also when requests
// wait (below min_copies, or where no server answers) and nothing has moved for
// cli::Remote::patience(): Code::timed_out.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "access/client/standalone.h"
#include "backup/stream/fit.h"
#include "platform/io/waits.h"
#include "tools/cli/daemon.h"
#include "tools/cli/remote.h"

namespace sp::replicate {

struct WorkOptions {
  std::string volume;  // its name, or "~ID"
  map::Rights rights = map::Rights::read_only;
  std::string program;                           // shown as who has it
  uint64_t size_bytes = 0;                       // of all there is to do; 0: nobody knows
  std::function<std::string()> progress_line{};  // if set, it replaces the count of bytes
  FitCheck fit{};                                // of work that brings data in
  // If the data do not fit, they are discarded: some tokens can delete only into the trash.
  bool is_scratch = false;
};

FitCheck fit_check(cli::Remote& remote, const std::string& volume, LeastBytes least_bytes = {});

class VolumeWork {
 public:
  using Begin = std::function<void(client::Standalone& attached)>;
  // `begin` starts the work; whatever it makes has to live as long as this. `position`: how far it
  // is.
  static Result<std::unique_ptr<VolumeWork>> start(cli::Daemon& daemon, const cli::Remote& remote,
                                                   WorkOptions options, Begin begin,
                                                   std::function<uint64_t()> position);
  // The work is over. Only the first call counts.
  void end(Status outcome);
  bool lacked_space() const { return lacked_space_; }  // that has ended it
  io::Host& host() { return daemon_.host(); }

 private:
  VolumeWork(cli::Daemon& daemon, WorkOptions options, std::function<uint64_t()> position,
             std::chrono::milliseconds patience);
  void attach(client::StandaloneOptions standalone, Begin begin);
  void show(uint64_t before);
  void watch();
  void give_back();

  cli::Daemon& daemon_;
  WorkOptions options_;
  std::function<uint64_t()> position_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  io::Timer progress_, watch_;
  const std::chrono::milliseconds patience_;
  uint64_t moved_ = 0;  // what had begun and was done when something moved last
  io::Instant moved_at_{};
  bool warned_ = false;  // since then
  Status outcome_;
  bool over_ = false, lacked_space_ = false;
  io::TaskGroup checking_;
};

// Runs `start` in a reactor of its own, until VolumeWork::end(); returns the exit code.
int run_work(const std::string& program,
             const std::function<Result<std::shared_ptr<void>>(cli::Daemon&)>& start);

}  // namespace sp::replicate

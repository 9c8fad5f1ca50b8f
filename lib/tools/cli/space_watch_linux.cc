#include <sys/statvfs.h>

#include <chrono>
#include <memory>

#include "tools/cli/space_watch.h"

namespace sp::cli {

namespace {

class SpaceWatch {
 public:
  SpaceWatch(io::RealHost& host, std::string path) : jobs_(host), path_(std::move(path)) {}

  wire::FileSystemSpace look() {
    if (Clock::now() >= next_) measure();
    return last_;
  }

 private:
  using Clock = std::chrono::steady_clock;

  void measure() {
    next_ = Clock::time_point::max();
    const auto space = std::make_shared<wire::FileSystemSpace>();
    const auto work = [space, path = path_] {
      if (struct statvfs status{}; statvfs(path.c_str(), &status) == 0)
        *space = {status.f_bavail * status.f_frsize, status.f_blocks * status.f_frsize};
      return Status();
    };
    jobs_.run(work, [this, space](const Status&) {
      last_ = *space;
      next_ = Clock::now() + std::chrono::seconds(10);
    });
  }

  os::BlockingJobs jobs_;
  std::string path_;
  wire::FileSystemSpace last_;
  Clock::time_point next_;
};

}  // namespace

std::function<wire::FileSystemSpace()> watch_space(io::RealHost& host, std::string path) {
  return [watch = std::make_shared<SpaceWatch>(host, std::move(path))] { return watch->look(); };
}

}  // namespace sp::cli

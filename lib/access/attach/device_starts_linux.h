// DeviceStarts: the jobs in which the kernel reads the partition table of a new device from this
// process. The process cannot end before such a read is answered, so a driver waits for these jobs
// before it stops serving. Thread rule: the reactor's.
#pragma once
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>

#include "platform/os/os_linux.h"

namespace sp::attach {

class DeviceStarts {
 public:
  // After so long, a driver that stops takes the volume for unavailable.
  static constexpr auto patience = std::chrono::seconds(2);

  // As `jobs.run()`. After close(), work that has not begun is dropped, and so is its `done`.
  void run(os::BlockingJobs& jobs, std::function<Status()> work, Callback<void(Status)> done);
  void close() { shared_->is_closed = true; }
  // After close(): all work that has begun has had its `done`.
  bool have_ended() const { return shared_->open_count == 0; }

 private:
  struct Shared {
    std::atomic<bool> is_closed = false;
    std::atomic<size_t> open_count = 0;
  };
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace sp::attach

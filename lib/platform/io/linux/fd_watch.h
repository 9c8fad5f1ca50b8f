// FdWatcher: readiness of file descriptors that are not sockets or disks of the seam: /dev/fuse,
// kernel sockets of NBD, a child's pipe. Real host only: what it feeds must hand its requests on as
// plain calls, so that the simulator can make them as well. Level-triggered: the callback runs
// again, after it has returned, while the descriptor stays ready. Destroying the watch ends it,
// also from within the callback. The descriptor stays the caller's, who closes it after the watch.
// Thread rule: the reactor's thread.
#pragma once
#include <memory>

#include "platform/base/callback.h"

namespace sp::io {

class FdWatch {
 public:
  virtual ~FdWatch() = default;
};

class FdWatcher {
 public:
  virtual ~FdWatcher() = default;
  // "Readable" and "writable" include errors and hang-ups: the caller's read or write will say.
  [[nodiscard]] virtual std::unique_ptr<FdWatch> watch_readable(int fd, Callback<void()> ready) = 0;
  [[nodiscard]] virtual std::unique_ptr<FdWatch> watch_writable(int fd, Callback<void()> ready) = 0;
  // Edge-triggered, so the caller saves the system call that would read the eventfd. The callback
  // runs after each write to it, and at the start if its counter is not zero. One call may stand
  // for several writes.
  [[nodiscard]] virtual std::unique_ptr<FdWatch> watch_eventfd(int fd,
                                                               Callback<void()> written) = 0;
};

}  // namespace sp::io

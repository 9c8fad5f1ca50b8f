// UringDiscards: tells a block device that ranges are free, on a thread of its own. BLKDISCARD
// blocks, and io_uring has no such operation before Linux 6.12. Punching a hole is no substitute:
// it writes zeros. The destructor waits for the call that is under way, so no discard reaches the
// device after its next owner's writes. For uring_disk.cc only; used on the reactor's thread.
#pragma once
#include <pthread.h>

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <vector>

#include "platform/io/linux/file_lock.h"
#include "platform/io/linux/uring_reactor.h"

namespace sp::io {

class UringDiscards {
 public:
  // Null when the system gives no thread or descriptor. `device_fd` stays open while this lives.
  static std::unique_ptr<UringDiscards> create(UringReactor& reactor, int device_fd);
  ~UringDiscards();

  // Completes the idle operation later, with 0 whatever the device says. They run one at a time.
  void discard(UringOperation& operation, uint64_t offset, uint64_t size);

 private:
  struct Range {
    UringOperation* operation;
    uint64_t offset;
    uint64_t size;
  };

  UringDiscards(UringReactor& reactor, int device_fd);
  void work();
  void take_finished();

  UringReactor& reactor_;
  const int device_fd_;
  const OwnedFd finished_fd_;
  std::unique_ptr<FdWatch> watch_;  // null: there is no thread
  pthread_t thread_{};

  std::mutex lock_;  // of what follows
  std::condition_variable changed_;
  std::deque<Range> waiting_;
  std::vector<UringOperation*> finished_;
  bool ending_ = false;
};

}  // namespace sp::io

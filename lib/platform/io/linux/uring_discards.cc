#include "platform/io/linux/uring_discards.h"

#include <linux/fs.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <csignal>

#include "platform/io/pinning.h"

namespace sp::io {

UringDiscards::UringDiscards(UringReactor& reactor, int device_fd)
    : reactor_(reactor),
      device_fd_(device_fd),
      finished_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

std::unique_ptr<UringDiscards> UringDiscards::create(UringReactor& reactor, int device_fd) {
  std::unique_ptr<UringDiscards> made(new UringDiscards(reactor, device_fd));
  if (made->finished_fd_.get() < 0) return nullptr;
  const auto run = [](void* self) -> void* {
    unpin();
    static_cast<UringDiscards*>(self)->work();
    return nullptr;
  };
  // The thread starts with all signals blocked: they are for the reactor.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const int result = pthread_create(&made->thread_, nullptr, run, made.get());
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (result != 0) return nullptr;
  made->watch_ = reactor.watch_readable(made->finished_fd_.get(),
                                        [self = made.get()] { self->take_finished(); });
  return made;
}

UringDiscards::~UringDiscards() {
  if (!watch_) return;
  {
    const std::lock_guard guard(lock_);
    ending_ = true;
  }
  changed_.notify_one();
  pthread_join(thread_, nullptr);
}

void UringDiscards::discard(UringOperation& operation, uint64_t offset, uint64_t size) {
  {
    const std::lock_guard guard(lock_);
    waiting_.push_back({&operation, offset, size});
  }
  changed_.notify_one();
}

void UringDiscards::work() {
  constexpr uint64_t step_bytes_max = 1u << 30;  // the destructor waits for one step at most
  std::unique_lock guard(lock_);
  for (;;) {
    changed_.wait(guard, [this] { return ending_ || !waiting_.empty(); });
    if (ending_) return;
    Range& range = waiting_.front();
    uint64_t step[2] = {range.offset, std::min(range.size, step_bytes_max)};
    range.offset += step[1];
    range.size -= step[1];
    guard.unlock();
    const bool failed = ioctl(device_fd_, BLKDISCARD, step) != 0;
    guard.lock();
    if (range.size > 0 && !failed) continue;
    finished_.push_back(range.operation);
    waiting_.pop_front();
    eventfd_write(finished_fd_.get(), 1);
  }
}

void UringDiscards::take_finished() {
  eventfd_t count = 0;
  eventfd_read(finished_fd_.get(), &count);
  const std::lock_guard guard(lock_);
  for (UringOperation* operation : finished_) reactor_.complete_later(*operation, 0);
  finished_.clear();
}

}  // namespace sp::io

#include "platform/io/linux/disk_threads.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstring>
#include <deque>
#include <mutex>

#include "platform/io/linux/file_lock.h"
#include "platform/io/pinning.h"

namespace sp::io {

namespace {

ssize_t call_system(int fd, const DiskCall& call) {
  const auto offset = static_cast<off_t>(call.offset);
  const auto size = static_cast<off_t>(call.size_bytes);
  const auto count = static_cast<int>(call.vectors.size());
  switch (call.kind) {
    case DiskCall::Kind::read:
      return pread(fd, call.vectors[0].iov_base, call.vectors[0].iov_len, offset);
    case DiskCall::Kind::write:
      if (call.durable == Durable::no) return pwritev(fd, call.vectors.data(), count, offset);
      return pwritev2(fd, call.vectors.data(), count, offset, RWF_DSYNC);
    case DiskCall::Kind::flush: return fdatasync(fd);
    case DiskCall::Kind::punch_hole:
      return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size);
    case DiskCall::Kind::discard: {
      const uint64_t range[] = {call.offset, call.size_bytes};
      return ioctl(fd, BLKDISCARD, range) == 0 ? size : -1;
    }
  }
  SP_UNREACHABLE();
}

class DiskThreads final : public DiskQueue {
 public:
  DiskThreads(KernelReactor& reactor, int fd, size_t threads_max, OwnedFd finished_fd)
      : reactor_(reactor),
        fd_(fd),
        threads_max_(threads_max),
        finished_fd_(std::move(finished_fd)),
        watch_(reactor.watch_eventfd(finished_fd_.get(), [this] { take_finished(); })) {}
  ~DiskThreads() override;

  void submit(KernelOperation& operation, const DiskCall& call) override;

 private:
  struct Job {
    KernelOperation* operation;
    DiskCall call;
    int result = 0;
  };
  static constexpr size_t stack_bytes = 256 << 10;

  void add_thread();
  void work();
  void take_finished();

  KernelReactor& reactor_;
  const int fd_;
  const size_t threads_max_;
  const OwnedFd finished_fd_;
  const std::unique_ptr<FdWatch> watch_;
  std::vector<pthread_t> threads_;
  size_t open_count_ = 0;

  std::mutex lock_;  // of what follows
  std::condition_variable changed_;
  std::deque<Job> waiting_;
  std::vector<Job> finished_;
  bool is_ending_ = false;
};

DiskThreads::~DiskThreads() {
  {
    const std::lock_guard guard(lock_);
    is_ending_ = true;
  }
  changed_.notify_all();
  for (const pthread_t thread : threads_) pthread_join(thread, nullptr);
}

void DiskThreads::submit(KernelOperation& operation, const DiskCall& call) {
  if (open_count_ >= threads_.size() && threads_.size() < threads_max_) add_thread();
  if (threads_.empty()) {
    // The process is at its limit of tasks. An error would retire a healthy disk, so the reactor
    // makes the call itself. A discard may take seconds, and is only a hint.
    const bool is_hint = call.size_bytes > 0;
    return reactor_.complete_later(operation, is_hint ? -EOPNOTSUPP : run_blocking(fd_, call));
  }
  ++open_count_;
  {
    const std::lock_guard guard(lock_);
    waiting_.push_back({&operation, call});
  }
  changed_.notify_one();
}

void DiskThreads::add_thread() {
  const auto run = [](void* self) -> void* {
    pthread_setname_np(pthread_self(), "sp-disk-io");
    unpin();
    static_cast<DiskThreads*>(self)->work();
    return nullptr;
  };
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, stack_bytes);
  // The thread starts with all signals blocked: they are for the reactor.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread{};
  if (pthread_create(&thread, &attributes, run, this) == 0) threads_.push_back(thread);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_attr_destroy(&attributes);
}

void DiskThreads::work() {
  for (;;) {
    std::unique_lock guard(lock_);
    changed_.wait(guard, [this] { return is_ending_ || !waiting_.empty(); });
    if (is_ending_) return;
    Job job = waiting_.front();
    waiting_.pop_front();
    guard.unlock();
    job.result = run_blocking(fd_, job.call);
    guard.lock();
    finished_.push_back(job);
    const bool is_first = finished_.size() == 1;
    guard.unlock();
    if (is_first) eventfd_write(finished_fd_.get(), 1);
  }
}

void DiskThreads::take_finished() {
  const std::lock_guard guard(lock_);
  for (const Job& job : finished_) reactor_.complete_later(*job.operation, job.result);
  open_count_ -= finished_.size();
  finished_.clear();
}

}  // namespace

int run_blocking(int fd, const DiskCall& call) {
  const ssize_t result = call_system(fd, call);
  return result < 0 ? -errno : static_cast<int>(result);
}

Result<std::unique_ptr<DiskQueue>> make_disk_threads(KernelReactor& reactor, int fd,
                                                     size_t threads_max) {
  OwnedFd finished_fd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (finished_fd.get() < 0)
    return Error(Code::failed, std::string("no eventfd: ") + std::strerror(errno));
  return std::unique_ptr<DiskQueue>(
      std::make_unique<DiskThreads>(reactor, fd, threads_max, std::move(finished_fd)));
}

}  // namespace sp::io

#include "platform/io/linux/epoll_reactor.h"

#include <sys/epoll.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "platform/io/linux/disk_threads.h"
#include "platform/io/linux/file_lock.h"

namespace sp::io {

namespace {

// An operation that waits for its descriptor.
struct Waiter {
  KernelOperation* operation;
  uint32_t events;
  // The system call, which does not block. It returns -1 with EAGAIN if the wait goes on.
  ssize_t (*call)(int fd, const Waiter& waiter);
  bool is_due = false;  // the call is tried without an event
  void* memory = nullptr;
  size_t size = 0;
  socklen_t* address_size = nullptr;
};

ssize_t try_receive(int fd, const Waiter& waiter) {
  const ssize_t received = recv(fd, waiter.memory, waiter.size, 0);
  waiter.operation->has_more_data = received == static_cast<ssize_t>(waiter.size);
  return received;
}

ssize_t try_send(int fd, const Waiter& waiter) {
  return sendmsg(fd, static_cast<msghdr*>(waiter.memory), MSG_NOSIGNAL);
}

ssize_t try_accept(int fd, const Waiter& waiter) {
  return accept4(fd, static_cast<sockaddr*>(waiter.memory), waiter.address_size,
                 SOCK_CLOEXEC | SOCK_NONBLOCK);
}

ssize_t finish_connect(int fd, const Waiter& /*waiter*/) {
  int error_number = 0;
  socklen_t size = sizeof error_number;
  if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error_number, &size) != 0) return -1;
  errno = error_number;
  return error_number == 0 ? 0 : -1;
}

ssize_t finish_poll(int /*fd*/, const Waiter& /*waiter*/) { return 0; }

// A descriptor stays registered between its operations, so a busy socket needs no epoll_ctl. The
// registration shrinks when an event comes that nobody waits for, and when the owner cancels.
class EpollReactor final : public KernelReactor {
 public:
  explicit EpollReactor(Duration spin) : KernelReactor(spin) {}
  ~EpollReactor() override { drop_pending_work(); }
  Status set_up();

  void start_receive(KernelOperation& operation, int fd, MutableBytes into) override {
    add(fd, {&operation, EPOLLIN, try_receive, operation.has_more_data, into.data(), into.size()});
  }
  void start_send(KernelOperation& operation, int fd, msghdr& message) override {
    add(fd, {&operation, EPOLLOUT, try_send, true, &message});
  }
  void start_accept(KernelOperation& operation, int fd, sockaddr& peer, socklen_t& size) override {
    add(fd, {&operation, EPOLLIN, try_accept, false, &peer, 0, &size});
  }
  void start_connect(KernelOperation& operation, int fd, sockaddr& peer, socklen_t size) override {
    if (connect(fd, &peer, size) == 0) return complete_later(operation, 0);
    if (errno != EINPROGRESS) return complete_later(operation, -errno);
    add(fd, {&operation, EPOLLOUT, finish_connect});
  }
  void start_poll(KernelOperation& operation, int fd, uint32_t events) override {
    add(fd, {&operation, events, finish_poll});
    // Registering again reports what is there already, also if the descriptor has another watch.
    if ((events & EPOLLET) != 0) register_events(fd, descriptor(fd).wanted());
  }
  int socket_flags() const override { return SOCK_CLOEXEC | SOCK_NONBLOCK; }
  Result<std::unique_ptr<DiskQueue>> make_disk_queue(int fd) override {
    return make_disk_threads(*this, fd, disk_threads_max);
  }

 private:
  struct Descriptor {
    uint32_t wanted() const {
      uint32_t events = 0;
      for (const Waiter& waiter : waiters) events |= waiter.events;
      return events;
    }
    std::vector<Waiter> waiters;
    uint32_t registered = 0;
  };

  void collect() override { collect_or_wait(0); }
  void collect_or_wait(int64_t until_ns) override;
  // After a long turn or a stop of the process, heartbeats are read before timeouts fire.
  bool kernel_has_news() const override { return clock_ns() - polled_ns_ > unpolled_ns_max; }
  void cancel(std::span<KernelOperation* const> operations) override;

  Descriptor& descriptor(int fd) { return descriptors_[static_cast<size_t>(fd)]; }
  void add(int fd, const Waiter& waiter);
  void submit();
  void serve(int fd, uint32_t events);
  bool ends_wait(int fd, Waiter& waiter, uint32_t events);
  void take_event(int fd, uint32_t events);
  void register_events(int fd, uint32_t events);
  bool set_alarm(int64_t until_ns);

  static constexpr size_t disk_threads_max = 32;  // and so the queue depth of one disk
  static constexpr int events_per_wait_max = 256;
  static constexpr int64_t unpolled_ns_max = 1'000'000;

  OwnedFd epoll_;
  // The timeout of epoll_wait has whole milliseconds, and epoll_pwait2 needs Linux 5.11.
  OwnedFd alarm_;
  int64_t alarm_ns_ = INT64_MAX;
  int64_t polled_ns_ = 0;
  std::vector<Descriptor> descriptors_;  // by number
  std::vector<int> started_;             // descriptors with new waiters
  std::array<epoll_event, events_per_wait_max> events_{};
};

Status EpollReactor::set_up() {
  const auto failed = [] {
    return Error(Code::failed, std::string("epoll cannot be set up: ") + std::strerror(errno));
  };
  epoll_ = OwnedFd(epoll_create1(EPOLL_CLOEXEC));
  if (epoll_.get() < 0) return failed();
  alarm_ = OwnedFd(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
  if (alarm_.get() < 0) return failed();
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.fd = alarm_.get()}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, alarm_.get(), &event) != 0) return failed();
  return {};
}

void EpollReactor::add(int fd, const Waiter& waiter) {
  if (fd < 0) return complete_later(*waiter.operation, -EBADF);
  mark_started(*waiter.operation);
  waiter.operation->polled_fd = fd;
  if (fd >= std::ssize(descriptors_)) descriptors_.resize(static_cast<size_t>(fd) + 1);
  descriptor(fd).waiters.push_back(waiter);
  started_.push_back(fd);
}

void EpollReactor::submit() {
  for (const int fd : started_) {
    serve(fd, 0);
    const Descriptor& own = descriptor(fd);
    if ((own.wanted() & ~own.registered) != 0) register_events(fd, own.wanted() | own.registered);
  }
  started_.clear();
}

// Makes the calls that are due, or that have waited for one of these events.
void EpollReactor::serve(int fd, uint32_t events) {
  auto& waiters = descriptor(fd).waiters;
  for (auto waiter = waiters.begin(); waiter != waiters.end();)
    waiter = ends_wait(fd, *waiter, events) ? waiters.erase(waiter) : waiter + 1;
}

bool EpollReactor::ends_wait(int fd, Waiter& waiter, uint32_t events) {
  if (!std::exchange(waiter.is_due, false) && (waiter.events & events) == 0) return false;
  const ssize_t result = waiter.call(fd, waiter);
  if (result < 0 && errno == EAGAIN) return false;
  const bool completes_again = (waiter.events & EPOLLET) != 0;
  mark_ready(*waiter.operation, result < 0 ? -errno : static_cast<int>(result), completes_again);
  return !completes_again;
}

void EpollReactor::take_event(int fd, uint32_t events) {
  const Descriptor& own = descriptor(fd);
  if ((events & (EPOLLERR | EPOLLHUP)) != 0) events = own.registered;
  // With completions at hand, the next operation on this descriptor may be about to start.
  if ((events & ~own.wanted()) != 0 && !has_ready()) register_events(fd, own.wanted());
  serve(fd, events);
}

void EpollReactor::register_events(int fd, uint32_t events) {
  Descriptor& own = descriptor(fd);
  const int change = own.registered == 0 ? EPOLL_CTL_ADD
                     : events == 0       ? EPOLL_CTL_DEL
                                         : EPOLL_CTL_MOD;
  epoll_event event{.events = events, .data = {.fd = fd}};
  if (epoll_ctl(epoll_.get(), change, fd, &event) == 0) {
    own.registered = events;
    return;
  }
  // The other changes fail only if the descriptor was closed before its operation was abandoned.
  SP_ASSERT_OP(change, ==, EPOLL_CTL_ADD);
  // epoll refuses a regular file, which is always ready. A watch takes an error for readiness.
  const int error_number = errno;
  for (const Waiter& waiter : own.waiters) mark_ready(*waiter.operation, -error_number);
  own.waiters.clear();
}

void EpollReactor::cancel(std::span<KernelOperation* const> operations) {
  for (KernelOperation* operation : operations) {
    const int fd = std::exchange(operation->polled_fd, -1);
    if (fd < 0) continue;
    serve(fd, 0);  // as with io_uring, a last message leaves if the socket has space for it
    Descriptor& own = descriptor(fd);
    std::erase_if(own.waiters, [&](const Waiter& waiter) { return waiter.operation == operation; });
    if (operation->is_in_kernel()) mark_ready(*operation, -ECANCELED);
    if ((own.registered & ~own.wanted()) != 0) register_events(fd, own.wanted());
  }
}

// False if that time has come. An earlier alarm stays, because most waits end before it.
bool EpollReactor::set_alarm(int64_t until_ns) {
  if (until_ns >= alarm_ns_) return true;
  const int64_t wait_ns = until_ns - clock_ns();
  if (wait_ns <= 0) return false;
  const itimerspec time{.it_value = {wait_ns / 1'000'000'000, wait_ns % 1'000'000'000}};
  const int result = timerfd_settime(alarm_.get(), 0, &time, nullptr);
  SP_ASSERT_OP(result, ==, 0);
  alarm_ns_ = until_ns;
  return true;
}

void EpollReactor::collect_or_wait(int64_t until_ns) {
  submit();
  const bool sleeps = until_ns > 0 && !has_ready() && set_alarm(until_ns);
  const int count = epoll_wait(epoll_.get(), events_.data(), events_per_wait_max, sleeps ? -1 : 0);
  SP_ASSERT(count >= 0 || errno == EINTR);
  if (count >= 0) polled_ns_ = clock_ns();
  for (const epoll_event& event : std::span(events_.data(), std::max(count, 0))) {
    if (event.data.fd == alarm_.get())
      alarm_ns_ = INT64_MAX;
    else
      take_event(event.data.fd, event.events);
  }
}

}  // namespace

Result<std::unique_ptr<KernelReactor>> make_epoll_reactor(Duration spin) {
  auto reactor = std::make_unique<EpollReactor>(spin);
  SP_CHECK(reactor->set_up());
  return std::unique_ptr<KernelReactor>(std::move(reactor));
}

}  // namespace sp::io

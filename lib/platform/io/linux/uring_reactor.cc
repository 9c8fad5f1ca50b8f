#include "platform/io/linux/uring_reactor.h"

#include <fmt/format.h>
#include <liburing.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "platform/io/linux/uring_buffers.h"

namespace sp::io {

namespace {

constexpr int needed_operations[] = {
    IORING_OP_READ,      IORING_OP_WRITE,   IORING_OP_WRITEV,   IORING_OP_FSYNC,
    IORING_OP_FALLOCATE, IORING_OP_ACCEPT,  IORING_OP_CONNECT,  IORING_OP_RECV,
    IORING_OP_SEND,      IORING_OP_SENDMSG, IORING_OP_POLL_ADD, IORING_OP_ASYNC_CANCEL};

Error unusable_ring(int error_number) {
  switch (error_number) {
    case EINVAL: return {Code::failed, "the io_uring of this kernel is older than Linux 5.19"};
    case ENOMEM:
      return {Code::no_space, "io_uring needs more locked memory (LimitMEMLOCK= in the unit)"};
    case ENOSYS:  // also the answer of some seccomp profiles
    case EPERM:
    case EACCES:
      return {Code::failed,
              "io_uring is missing or forbidden (see the sysctl kernel.io_uring_disabled, and let "
              "seccomp allow io_uring_setup, io_uring_enter and io_uring_register)"};
    default:
      return {Code::failed,
              fmt::format("io_uring cannot be set up: {}", std::strerror(error_number))};
  }
}

bool is_transient(int result) { return result == -EAGAIN || result == -EINTR || result == -EBUSY; }

// A filter may allow io_uring_setup and refuse the other two calls, so this tries both.
Status check_abilities(io_uring& ring) {
  if (const int result = io_uring_get_events(&ring); result < 0 && !is_transient(result))
    return unusable_ring(-result);
  io_uring_probe* probe = io_uring_get_probe_ring(&ring);
  if (probe == nullptr) return unusable_ring(EPERM);
  const bool has_operations = std::ranges::all_of(
      needed_operations, [probe](int code) { return io_uring_opcode_supported(probe, code) != 0; });
  io_uring_free_probe(probe);
  constexpr unsigned features = IORING_FEAT_EXT_ARG | IORING_FEAT_NODROP;
  if (!has_operations || (ring.features & features) != features) return unusable_ring(EINVAL);
  return {};
}

class UringReactor final : public KernelReactor {
 public:
  explicit UringReactor(Duration spin) : KernelReactor(spin) {}
  ~UringReactor() override {
    drop_pending_work();
    if (ring_made_) io_uring_queue_exit(&ring_);
  }
  Status set_up();

  void start_receive(KernelOperation& operation, int fd, MutableBytes into) override;
  void start_send(KernelOperation& operation, int fd, msghdr& message) override;
  void start_accept(KernelOperation& operation, int fd, sockaddr& peer, socklen_t& size) override;
  void start_connect(KernelOperation& operation, int fd, sockaddr& peer, socklen_t size) override;
  void start_poll(KernelOperation& operation, int fd, uint32_t events) override;
  int socket_flags() const override { return SOCK_CLOEXEC; }
  Result<std::unique_ptr<DiskQueue>> make_disk_queue(int fd) override {
    return std::unique_ptr<DiskQueue>(std::make_unique<Queue>(*this, fd));
  }
  void use_arena(const Arena& arena, Log& log) override { buffers_.emplace(ring_, arena, log); }
  void expect_at_once() override { ++expected_at_once_; }
  void expect_nothing_at_once() override { expected_at_once_ = 0; }

 private:
  struct Queue final : DiskQueue {
    Queue(UringReactor& the_reactor, int the_fd) : reactor(the_reactor), fd(the_fd) {}
    void submit(KernelOperation& operation, const DiskCall& call) override {
      reactor.start_disk_call(operation, fd, call);
    }
    UringReactor& reactor;
    int fd;
  };

  void collect() override;
  void collect_or_wait(int64_t until_ns) override;
  bool kernel_has_news() const override;
  void cancel(std::span<KernelOperation* const> operations) override;

  void start_disk_call(KernelOperation& operation, int fd, const DiskCall& call);
  void start_transfer(KernelOperation& operation, int fd, const DiskCall& call);
  // The caller fills the entry at once with an io_uring_prep_* call, and then calls started().
  io_uring_sqe* entry();
  static void started(io_uring_sqe* sqe, KernelOperation& operation, int socket_fd = -1) {
    mark_started(operation);
    operation.socket_fd = socket_fd;
    io_uring_sqe_set_data(sqe, &operation);
  }
  int wait(int64_t until_ns);
  void reap();

  static constexpr unsigned submission_entries = 1024;
  static constexpr unsigned completion_entries = 8192;
  static constexpr int64_t late_ns_max = 8'000'000;  // of expect_at_once()
  static constexpr int64_t cancel_pause_ns_min = 1'000'000, cancel_pause_ns_max = 100'000'000;
  static constexpr int64_t busy_wait_gap_ns = 1'000'000;
  // The messages of one beat (io/beat.h) follow each other closely, and are no load.
  static constexpr int64_t rest_ns_min = 20'000'000, burst_ns_max = 10'000'000;

  io_uring ring_{};
  bool ring_made_ = false;
  std::optional<UringBuffers> buffers_;
  unsigned expected_at_once_ = 0;  // of the entries that are not submitted yet
  int64_t last_wait_ns_ = 0, rest_end_ns_ = 0;
};

Status UringReactor::set_up() {
  // IORING_SETUP_TASKRUN_FLAG came with Linux 5.19, as did IORING_RECVSEND_POLL_FIRST, for which
  // there is no probe. So an older kernel refuses the ring, and not each receive.
  constexpr unsigned common = IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP | IORING_SETUP_TASKRUN_FLAG |
                              IORING_SETUP_SUBMIT_ALL;
  // Best first: completions are only worked off when we enter, on this thread.
  constexpr unsigned choices[] = {
      common | IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN,
      common | IORING_SETUP_COOP_TASKRUN,
  };
  int result = -EINVAL;
  for (const unsigned flags : choices) {
    io_uring_params parameters{};
    parameters.flags = flags;
    parameters.cq_entries = completion_entries;
    result = io_uring_queue_init_params(submission_entries, &ring_, &parameters);
    if (result != -EINVAL) break;
  }
  if (result < 0) return unusable_ring(-result);
  ring_made_ = true;
  io_uring_ring_dontfork(&ring_);
  // Saves the look-up of the ring's descriptor on each entry; where it is not to be had, nothing is
  // lost.
  io_uring_register_ring_fd(&ring_);
  return check_abilities(ring_);
}

void UringReactor::start_receive(KernelOperation& operation, int fd, MutableBytes into) {
  io_uring_sqe* sqe = entry();
  io_uring_prep_recv(sqe, fd, into.data(), into.size(), 0);
  // An empty socket is better polled at once than tried first.
  if (!operation.has_more_data) sqe->ioprio |= IORING_RECVSEND_POLL_FIRST;
  started(sqe, operation, fd);
}

void UringReactor::start_send(KernelOperation& operation, int fd, msghdr& message) {
  io_uring_sqe* sqe = entry();
  constexpr int flags = MSG_NOSIGNAL | MSG_WAITALL;
  if (message.msg_iovlen == 1)
    io_uring_prep_send(sqe, fd, message.msg_iov->iov_base, message.msg_iov->iov_len, flags);
  else
    io_uring_prep_sendmsg(sqe, fd, &message, flags);
  started(sqe, operation, fd);
  // Its receiver can then work while this thread prepares the sends to others.
  constexpr size_t leaves_at_once_bytes = 32 << 10;
  size_t bytes = 0;
  for (const iovec& part : std::span(message.msg_iov, message.msg_iovlen)) bytes += part.iov_len;
  if (bytes >= leaves_at_once_bytes) io_uring_submit(&ring_);
}

void UringReactor::start_accept(KernelOperation& operation, int fd, sockaddr& peer,
                                socklen_t& size) {
  io_uring_sqe* sqe = entry();
  io_uring_prep_accept(sqe, fd, &peer, &size, socket_flags());
  started(sqe, operation, fd);
}

void UringReactor::start_connect(KernelOperation& operation, int fd, sockaddr& peer,
                                 socklen_t size) {
  io_uring_sqe* sqe = entry();
  io_uring_prep_connect(sqe, fd, &peer, size);
  started(sqe, operation, fd);
}

void UringReactor::start_poll(KernelOperation& operation, int fd, uint32_t events) {
  io_uring_sqe* sqe = entry();
  if ((events & EPOLLET) != 0)
    io_uring_prep_poll_multishot(sqe, fd, events & ~EPOLLET);
  else
    io_uring_prep_poll_add(sqe, fd, events);
  started(sqe, operation);
}

void UringReactor::start_disk_call(KernelOperation& operation, int fd, const DiskCall& call) {
  if (!call.vectors.empty()) return start_transfer(operation, fd, call);
  io_uring_sqe* sqe = entry();
  if (call.kind == DiskCall::Kind::flush) {
    io_uring_prep_fsync(sqe, fd, IORING_FSYNC_DATASYNC);
  } else {
    SP_ASSERT(call.kind == DiskCall::Kind::punch_hole);
    io_uring_prep_fallocate(sqe, fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                            static_cast<off_t>(call.offset), static_cast<off_t>(call.size_bytes));
  }
  started(sqe, operation);
}

void UringReactor::start_transfer(KernelOperation& operation, int fd, const DiskCall& call) {
  void* const memory = call.vectors[0].iov_base;
  const auto size = static_cast<unsigned>(call.vectors[0].iov_len);
  const auto count = static_cast<unsigned>(call.vectors.size());
  // Registering a piece enters the kernel: it comes before an entry is taken.
  const auto index = buffers_ ? buffers_->index_of(call.vectors) : std::nullopt;
  io_uring_sqe* sqe = entry();
  if (count > 1) {
    io_uring_prep_writev(sqe, fd, call.vectors.data(), count, call.offset);
    if (index) sqe->opcode = UringBuffers::gathered_write_code;
  } else if (call.kind == DiskCall::Kind::read) {
    io_uring_prep_read(sqe, fd, memory, size, call.offset);
    if (index) sqe->opcode = IORING_OP_READ_FIXED;
  } else {
    io_uring_prep_write(sqe, fd, memory, size, call.offset);
    if (index) sqe->opcode = IORING_OP_WRITE_FIXED;
  }
  if (index) sqe->buf_index = *index;
  if (call.durable == Durable::yes) sqe->rw_flags = RWF_DSYNC;
  started(sqe, operation);
}

io_uring_sqe* UringReactor::entry() {
  io_uring_sqe* sqe = io_uring_get_sqe(&ring_);
  while (sqe == nullptr) {
    const int result = io_uring_submit(&ring_);
    SP_ASSERT(result >= 0 || is_transient(result));
    reap();
    sqe = io_uring_get_sqe(&ring_);
  }
  return sqe;
}

// A cancellation misses an operation that is on its way from a poll to a worker of the kernel.
// There a send would wait for the peer. So the cancellation is repeated, and the socket is shut
// down before. The first round leaves the socket as it is, so that a last message can leave.
void UringReactor::cancel(std::span<KernelOperation* const> operations) {
  const auto is_over = [operations] {
    return std::ranges::none_of(operations, &KernelOperation::is_in_kernel);
  };
  for (int64_t pause_ns = 0; !is_over();
       pause_ns = std::clamp(2 * pause_ns, cancel_pause_ns_min, cancel_pause_ns_max)) {
    for (KernelOperation* operation : operations) {
      if (!operation->is_in_kernel()) continue;
      if (pause_ns > 0 && operation->socket_fd >= 0) shutdown(operation->socket_fd, SHUT_RDWR);
      io_uring_sqe* sqe = entry();
      io_uring_prep_cancel(sqe, operation, 0);
      io_uring_sqe_set_data(sqe, nullptr);
    }
    collect();
    const int64_t until_ns = clock_ns() + pause_ns;
    while (!is_over() && clock_ns() < until_ns) collect_or_wait(until_ns);
  }
}

// It has completions that it hands out when it is entered.
bool UringReactor::kernel_has_news() const {
  return (IO_URING_READ_ONCE(*ring_.sq.kflags) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW)) != 0;
}

void UringReactor::reap() {
  expected_at_once_ = 0;
  unsigned head = 0;
  unsigned count = 0;
  io_uring_cqe* cqe = nullptr;
  io_uring_for_each_cqe(&ring_, head, cqe) {
    ++count;
    auto* operation = static_cast<KernelOperation*>(io_uring_cqe_get_data(cqe));
    if (operation == nullptr) continue;  // the answer to a cancellation
    operation->has_more_data = (cqe->flags & IORING_CQE_F_SOCK_NONEMPTY) != 0;
    mark_ready(*operation, cqe->res, (cqe->flags & IORING_CQE_F_MORE) != 0);
  }
  io_uring_cq_advance(&ring_, count);
}

void UringReactor::collect() {
  if (io_uring_sq_ready(&ring_) > 0 || kernel_has_news()) io_uring_submit_and_get_events(&ring_);
  reap();
}

void UringReactor::collect_or_wait(int64_t until_ns) {
  if (io_uring_cq_ready(&ring_) > 0) return collect();
  const int result = wait(until_ns);
  SP_ASSERT(result >= 0 || result == -ETIME || is_transient(result));
  reap();
}

int UringReactor::wait(int64_t until_ns) {
  if (until_ns == INT64_MAX) return io_uring_submit_and_wait(&ring_, 1);
  const int64_t now_ns = clock_ns();
  // On an idle reactor no event would follow, and the limit would cost one more wake-up.
  const int64_t gap_ns = now_ns - std::exchange(last_wait_ns_, now_ns);
  if (gap_ns >= rest_ns_min) rest_end_ns_ = now_ns;
  const bool is_busy = gap_ns < busy_wait_gap_ns && now_ns - rest_end_ns_ > burst_ns_max;
  const unsigned completions = 1 + (is_busy ? expected_at_once_ : 0);
  const int64_t wait_ns =
      std::clamp<int64_t>(until_ns - now_ns, 0, completions > 1 ? late_ns_max : INT64_MAX);
  __kernel_timespec timeout{wait_ns / 1'000'000'000, wait_ns % 1'000'000'000};
  io_uring_cqe* cqe = nullptr;
  return io_uring_submit_and_wait_timeout(&ring_, &cqe, completions, &timeout, nullptr);
}

}  // namespace

Result<std::unique_ptr<KernelReactor>> make_uring_reactor(Duration spin) {
  auto reactor = std::make_unique<UringReactor>(spin);
  SP_CHECK(reactor->set_up());
  return std::unique_ptr<KernelReactor>(std::move(reactor));
}

}  // namespace sp::io

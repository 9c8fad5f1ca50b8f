#include "access/attach/ublk_queue_linux.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>

#include "platform/base/limits.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

namespace {

constexpr uint32_t depth = limits::ublk_queue_depth;
constexpr size_t sector_bytes = 512;  // in which the kernel counts, whatever the device has
constexpr auto submit_pause = std::chrono::milliseconds(1);
constexpr size_t all_buffers_bytes = size_t{depth} * UblkQueue::buffer_bytes;
// A device is quiet if it moves less than so many bytes in this time.
constexpr size_t quiet_bytes = 32 << 20;
constexpr auto quiet_period = std::chrono::seconds(5);
constexpr int drop_locked_pages = 24;  // MADV_DONTNEED_LOCKED, which glibc has only since 2.36

int errno_of(Code code) {
  switch (code) {
    case Code::invalid: return EINVAL;
    case Code::no_space: return ENOSPC;
    default: return EIO;
  }
}

}  // namespace

UblkQueue::UblkQueue(io::RealHost& host)
    : host_(host),
      busy_(depth),
      submit_again_(host.host().reactor),
      release_(host.host().reactor) {}

UblkQueue::~UblkQueue() {
  device_.reset();  // drops what is under way before its memory goes
  watch_.reset();
  if (ring_made_) io_uring_queue_exit(&ring_);
  if (descriptors_ != nullptr)
    ::munmap(const_cast<ublk::IoDescriptor*>(descriptors_), descriptor_bytes_);
  if (buffers_ != nullptr) ::munmap(buffers_, all_buffers_bytes);
}

Result<std::unique_ptr<UblkQueue>> UblkQueue::open(io::RealHost& host, uint32_t device_number,
                                                   std::unique_ptr<client::BlockDevice> device) {
  std::unique_ptr<UblkQueue> queue(new UblkQueue(host));
  queue->device_ = std::move(device);
  queue->bytes_ = std::make_unique<Unaligned>(*queue->device_);
  if (auto status = queue->set_up(device_number); !status.ok())
    return std::move(status).error().with("serve ublk device " + std::to_string(device_number));
  return queue;
}

Status UblkQueue::set_up(uint32_t device_number) {
  SP_TRY(character_device_, os::open_fd("/dev/ublkc" + std::to_string(device_number), O_RDWR));
  const auto page = static_cast<size_t>(::sysconf(_SC_PAGESIZE));  // the driver wants whole ones
  descriptor_bytes_ = (depth * sizeof(ublk::IoDescriptor) + page - 1) / page * page;
  void* descriptors = ::mmap(nullptr, descriptor_bytes_, PROT_READ, MAP_SHARED | MAP_POPULATE,
                             character_device_.number(), 0);
  if (descriptors == MAP_FAILED) return os::system_error("map requests", errno);
  descriptors_ = static_cast<const ublk::IoDescriptor*>(descriptors);
  void* buffers = ::mmap(nullptr, all_buffers_bytes, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (buffers == MAP_FAILED) return os::system_error("memory for requests", errno);
  buffers_ = static_cast<std::byte*>(buffers);
  ::madvise(buffers, all_buffers_bytes, MADV_NOHUGEPAGE);  // most requests use few of their pages
  if (const int error = io_uring_queue_init(depth, &ring_, 0); error < 0)
    return os::system_error("make an io_uring", -error);
  ring_made_ = true;
  for (uint16_t tag = 0; tag < depth; ++tag) command(tag, ublk::fetch_request, -1);
  SP_CHECK(submit());
  watch_ = host_.watcher().watch_readable(ring_.ring_fd, [this] { reap(); });
  return ok_status();
}

void UblkQueue::command(uint16_t tag, uint32_t operation, int result) {
  io_uring_sqe* sqe = io_uring_get_sqe(&ring_);
  SP_ASSERT(sqe != nullptr);  // one entry per tag, and each tag has at most one command
  std::memset(sqe, 0, sizeof *sqe);
  sqe->opcode = IORING_OP_URING_CMD;
  sqe->fd = character_device_.number();
  sqe->off = operation;  // cmd_op
  sqe->user_data = tag;
  const ublk::IoCommand io{0, tag, result,
                           reinterpret_cast<uint64_t>(buffers_ + size_t{tag} * buffer_bytes)};
  std::memcpy(reinterpret_cast<std::byte*>(sqe) + 48, &io,
              sizeof io);  // the command's place in the entry
}

void UblkQueue::reap() {
  io_uring_cqe* cqe = nullptr;
  while (io_uring_peek_cqe(&ring_, &cqe) == 0) {
    const auto tag = static_cast<uint16_t>(cqe->user_data);
    const int result = cqe->res;
    io_uring_cqe_seen(&ring_, cqe);
    if (result == 0) serve(tag);  // else: aborted, the device is being stopped
  }
}

void UblkQueue::serve(uint16_t tag) {
  const ublk::IoDescriptor request = descriptors_[tag];
  const uint64_t offset = request.start_sector * sector_bytes,
                 size = uint64_t{request.sectors} * sector_bytes;
  if (device_ == nullptr) return complete(tag, -EIO);
  if (size == 0 && static_cast<uint8_t>(request.operation_flags) != ublk::operation_flush)
    return complete(tag, -EINVAL);
  std::byte* buffer = buffers_ + size_t{tag} * buffer_bytes;
  auto done = [this, tag, size](const Status& status) {
    complete(tag, status.ok() ? static_cast<int>(size) : -errno_of(status.error().code()));
  };
  busy_[tag] = true;
  const auto operation = static_cast<uint8_t>(request.operation_flags);
  switch (operation) {
    case ublk::operation_flush:
      return device_->flush([this, tag](const Status& status) {
        complete(tag, status.ok() ? 0 : -errno_of(status.error().code()));
      });
    case ublk::operation_read:
    case ublk::operation_write:
      if (size > buffer_bytes) return complete(tag, -EINVAL);
      recent_bytes_ += size;
      if (!std::exchange(has_pages_, true)) release_when_quiet();
      if (operation == ublk::operation_read)
        return bytes_->read(offset, {buffer, size}, std::move(done));
      return bytes_->write(offset, {buffer, size}, std::move(done));
    case ublk::operation_discard: return bytes_->discard(offset, size, std::move(done));
    case ublk::operation_write_zeroes: return bytes_->write_zeroes(offset, size, std::move(done));
    default: return complete(tag, -EOPNOTSUPP);
  }
}

void UblkQueue::complete(uint16_t tag, int result) {
  busy_[tag] = false;
  command(tag, ublk::commit_and_fetch, result);
  submit_soon();
}

// Once for all that completes in this turn.
void UblkQueue::submit_soon() {
  if (std::exchange(submit_posted_, true)) return;
  host_.host().reactor.post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (alive.expired()) return;
    submit_posted_ = false;
    SP_ASSERT(submit().ok());
  });
}

// The kernel may take some now and the others later: when it has no memory, or no room for what has
// ended.
Status UblkQueue::submit() {
  const int result = io_uring_submit(&ring_);
  if (result < 0 && result != -EAGAIN && result != -EBUSY && result != -EINTR)
    return os::system_error("submit requests", -result);
  if (io_uring_sq_ready(&ring_) > 0)
    submit_again_.arm(submit_pause, [this] {
      reap();
      SP_ASSERT(submit().ok());
    });
  return ok_status();
}

void UblkQueue::release_when_quiet() {
  release_.arm(quiet_period, [this] {
    const bool is_quiet = std::exchange(recent_bytes_, 0) < quiet_bytes;
    has_pages_ = !(is_quiet && release_buffers());
    if (has_pages_) release_when_quiet();
  });
}

// The driver copies the data of a new write on this thread, between any two instructions. So it is
// not enough to see an empty ring: the buffers must be read-only first. The driver then copies
// nothing, and tries that write again a few milliseconds later.
bool UblkQueue::release_buffers() {
  if (std::ranges::count(busy_, true) > 0 || io_uring_sq_ready(&ring_) > 0) return false;
  const bool released = ::mprotect(buffers_, all_buffers_bytes, PROT_READ) == 0 &&
                        io_uring_cq_ready(&ring_) == 0 &&
                        ::madvise(buffers_, all_buffers_bytes, drop_locked_pages) == 0;
  SP_ASSERT(::mprotect(buffers_, all_buffers_bytes, PROT_READ | PROT_WRITE) == 0);
  return released;
}

void UblkQueue::abort() {
  device_.reset();
  bytes_.reset();
  for (uint16_t tag = 0; tag < depth; ++tag)
    if (busy_[tag]) complete(tag, -EIO);
}

}  // namespace sp::attach

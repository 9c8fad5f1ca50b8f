#include "io/uring_disk.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <fstream>

#include "io/file_lock.h"
#include "io/memory_disk.h"

namespace sp::io {

namespace {

enum class Kind : uint8_t { read, write, flush, discard };

// What the kernel says of the queue of a block device, or of the one that it is a partition of.
std::string queue_attribute(int fd, std::string_view name) {
  struct stat about {};
  if (fstat(fd, &about) != 0) return "";
  for (const std::string_view folder : {"queue", "../queue"}) {
    std::ifstream file(fmt::format("/sys/dev/block/{}:{}/{}/{}", major(about.st_rdev),
                                   minor(about.st_rdev), folder, name));
    if (std::string line; std::getline(file, line)) return line;
  }
  return "";
}

DiskTraits traits_of(const OpenedFile& file) {
  if (!file.is_block_device) return {};
  const std::string discard_bytes_max = queue_attribute(file.fd.get(), "discard_max_bytes");
  // A loop device would punch holes into its file, which then has no room of its own.
  const bool is_loop = !queue_attribute(file.fd.get(), "../loop/backing_file").empty();
  return {.volatile_cache = queue_attribute(file.fd.get(), "write_cache") != "write through",
          .wants_discards = !discard_bytes_max.empty() && discard_bytes_max != "0" && !is_loop};
}

class UringDisk final : public Disk {
 public:
  UringDisk(UringReactor& reactor, std::string path, OpenedFile file, uint32_t alignment,
            bool read_only)
      : reactor_(reactor),
        path_(std::move(path)),
        file_(std::move(file)),
        size_bytes_(file_.size_bytes / alignment * alignment),
        alignment_(alignment),
        read_only_(read_only),
        traits_(traits_of(file_)) {}
  ~UringDisk() override;

  uint64_t size_bytes() const override { return size_bytes_; }
  uint32_t alignment() const override { return alignment_; }
  DiskTraits traits() const override { return traits_; }

  void read(uint64_t offset, MutableBytes into, DiskDone done) override {
    issue({Kind::read, offset, into.data(), into.size(), std::move(done)});
  }
  void write(uint64_t offset, Bytes from, DiskDone done) override {
    issue({Kind::write, offset, const_cast<std::byte*>(from.data()), from.size(), std::move(done)});
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, Durable durable,
                      DiskDone done) override {
    SP_ASSERT(!pieces.empty() && pieces.size() <= gather_pieces_max);
    Request request{Kind::write, offset, nullptr, total_bytes(pieces), std::move(done), durable};
    if (pieces.size() == 1) {
      request.memory = const_cast<std::byte*>(pieces[0].data());
    } else {
      request.pieces.assign(pieces.begin(), pieces.end());
    }
    issue(std::move(request));
  }
  void flush(DiskDone done) override { issue({Kind::flush, 0, nullptr, 0, std::move(done)}); }
  void discard(uint64_t offset, uint64_t size, DiskDone done) override {
    issue({Kind::discard, offset, nullptr, size, std::move(done)});
  }

 private:
  struct Request {
    Kind kind = Kind::read;
    uint64_t offset = 0;
    std::byte* memory = nullptr;
    uint64_t size = 0;
    DiskDone done;
    Durable durable = Durable::no;
    std::vector<Bytes> pieces;  // instead of `memory`, where there are several
  };
  struct Operation : UringOperation {
    explicit Operation(UringDisk& the_disk)
        : UringOperation(&UringDisk::completed), disk(the_disk) {}
    UringDisk& disk;
    Request request;
    uint64_t progress = 0;
    std::array<iovec, gather_pieces_max> vectors{};
  };

  // Given to the kernel at once; beyond that requests wait here, where they can still be dropped.
  static constexpr size_t depth_max = 256;
  static constexpr uint64_t transfer_bytes_max =
      1u << 30;  // of one read or write; the kernel's own bound is a little below 2 GiB

  void issue(Request request);
  void start(Operation& operation);
  void submit(Operation& operation);
  void prepare_gathered(io_uring_sqe* sqe, Operation& operation) const;
  void discard_on_device(Operation& operation);
  static void completed(UringOperation& operation) {
    auto& own = static_cast<Operation&>(operation);
    own.disk.complete(own);
  }
  void complete(Operation& operation);
  Status outcome(const Operation& operation) const;

  UringReactor& reactor_;
  std::string path_;
  OpenedFile file_;
  uint64_t size_bytes_;
  uint32_t alignment_;
  bool read_only_;
  DiskTraits traits_;
  std::vector<std::unique_ptr<Operation>> operations_;
  std::vector<Operation*> idle_;
  std::deque<Request> waiting_;
};

constexpr int beyond_end = -ERANGE;  // no system call of ours answers this

UringDisk::~UringDisk() {
  std::vector<UringOperation*> busy;
  for (auto& operation : operations_) {
    if (operation->state != UringOperation::State::idle) busy.push_back(operation.get());
  }
  reactor_.abandon(busy);
  // All of them are over, but the kernel lets go of the file of the last ones later: closed alone,
  // it would stay locked against us, who may open it again at once.
  flock(file_.fd.get(), LOCK_UN);
}

void UringDisk::issue(Request request) {
  if (request.kind != Kind::flush) {
    SP_ASSERT_OP(request.size, >, 0u);
    SP_ASSERT_OP(request.offset % alignment_, ==, 0u);
    SP_ASSERT_OP(request.size % alignment_, ==, 0u);
    SP_ASSERT_OP(reinterpret_cast<uintptr_t>(request.memory) % alignment_, ==, 0u);
  }
  if (idle_.empty() && operations_.size() < depth_max) {
    operations_.push_back(std::make_unique<Operation>(*this));
    idle_.push_back(operations_.back().get());
  }
  if (idle_.empty()) {
    waiting_.push_back(std::move(request));
    return;
  }
  Operation* operation = idle_.back();
  idle_.pop_back();
  operation->request = std::move(request);
  start(*operation);
}

void UringDisk::start(Operation& operation) {
  const Request& request = operation.request;
  operation.progress = 0;
  if (request.offset > size_bytes_ || request.size > size_bytes_ - request.offset) {
    reactor_.complete_later(operation, beyond_end);
  } else if (read_only_ && request.kind != Kind::read) {
    reactor_.complete_later(operation, -EROFS);
  } else {
    submit(operation);
  }
}

// Punching a hole into a device writes zeros, by hand where it has no better way. What is meant is
// this, which only tells it that the range is free. No operation of io_uring does so in all
// kernels: it blocks, so a large range goes in steps, one a turn.
void UringDisk::discard_on_device(Operation& operation) {
  constexpr uint64_t step_bytes_max = 1u << 30;
  const Request& request = operation.request;
  uint64_t range[2] = {request.offset + operation.progress,
                       std::min(request.size - operation.progress, step_bytes_max)};
  const int result = ioctl(file_.fd.get(), BLKDISCARD, range) == 0 ? 0 : -errno;
  operation.progress += range[1];
  reactor_.complete_later(operation, result);
}

// Of what is not written yet.
void UringDisk::prepare_gathered(io_uring_sqe* sqe, Operation& operation) const {
  unsigned count = 0;
  uint64_t written = operation.progress;
  for (const Bytes piece : operation.request.pieces) {
    const uint64_t skipped = std::min<uint64_t>(written, piece.size());
    written -= skipped;
    if (skipped == piece.size()) continue;
    operation.vectors[count++] = {const_cast<std::byte*>(piece.data()) + skipped,
                                  piece.size() - skipped};
  }
  io_uring_prep_writev(sqe, file_.fd.get(), operation.vectors.data(), count,
                       operation.request.offset + operation.progress);
}

void UringDisk::submit(Operation& operation) {
  const Request& request = operation.request;
  if (request.kind == Kind::discard && file_.is_block_device) return discard_on_device(operation);
  const int fd = file_.fd.get();
  const uint64_t offset = request.offset + operation.progress;
  std::byte* const memory =
      request.memory == nullptr ? nullptr : request.memory + operation.progress;
  const auto size =
      static_cast<unsigned>(std::min(request.size - operation.progress, transfer_bytes_max));
  io_uring_sqe* sqe = reactor_.entry();
  switch (request.kind) {
    case Kind::read: io_uring_prep_read(sqe, fd, memory, size, offset); break;
    case Kind::write:
      if (request.pieces.empty()) {
        io_uring_prep_write(sqe, fd, memory, size, offset);
      } else {
        prepare_gathered(sqe, operation);
      }
      if (request.durable == Durable::yes) sqe->rw_flags = RWF_DSYNC;
      break;
    case Kind::flush: io_uring_prep_fsync(sqe, fd, IORING_FSYNC_DATASYNC); break;
    case Kind::discard:
      io_uring_prep_fallocate(sqe, fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                              static_cast<off_t>(request.offset), static_cast<off_t>(request.size));
      break;
  }
  reactor_.started(sqe, operation);
}

void UringDisk::complete(Operation& operation) {
  Request& request = operation.request;
  const bool transfers = request.kind == Kind::read || request.kind == Kind::write;
  if (operation.result == -EINTR || operation.result == -EAGAIN) return submit(operation);
  if (request.kind == Kind::discard && operation.result == 0 && operation.progress > 0 &&
      operation.progress < request.size)
    return submit(operation);
  if (transfers && operation.result > 0) {
    operation.progress += static_cast<unsigned>(operation.result);
    // Direct I/O that ends inside a sector cannot be continued: outcome() reports it.
    if (operation.progress < request.size && operation.progress % alignment_ == 0)
      return submit(operation);
  }
  Status status = outcome(operation);
  DiskDone done = std::move(request.done);
  if (waiting_.empty()) {
    idle_.push_back(&operation);
  } else {
    operation.request = std::move(waiting_.front());
    waiting_.pop_front();
    start(operation);
  }
  done(std::move(status));
}

Status UringDisk::outcome(const Operation& operation) const {
  const Request& request = operation.request;
  constexpr std::string_view names[] = {"read", "write", "flush", "discard"};
  const auto name = names[static_cast<size_t>(request.kind)];
  const auto what = [&] {
    return fmt::format("{} of {} bytes at {}", name, request.size, request.offset);
  };
  if (operation.result == beyond_end) {
    return Error(Code::invalid,
                 fmt::format("{}: {} is beyond the end ({} bytes)", path_, what(), size_bytes_));
  }
  if (operation.result == -EROFS && read_only_) {
    return Error(Code::refused,
                 fmt::format("{}: {} on a disk opened for reading only", path_, name));
  }
  if (request.kind == Kind::discard)
    return {};  // a hint: what the device cannot do it leaves undone
  if (operation.result < 0) {
    const int number = -operation.result;
    const bool full = number == ENOSPC || number == EDQUOT;
    return Error(full ? Code::no_space : Code::io, system_error(path_, what(), number).message());
  }
  if (request.kind != Kind::flush && operation.progress < request.size) {
    return Error(Code::io,
                 fmt::format("{}: {} ended after {} bytes", path_, what(), operation.progress));
  }
  return {};
}

// The smallest unit in which this file can be read directly.
uint32_t probe_alignment(int fd) {
  void* memory = nullptr;
  if (posix_memalign(&memory, 4096, 4096) != 0) return 4096;
  const ssize_t got = pread(fd, memory, 512, 0);
  std::free(memory);
  return got < 0 ? 4096 : 512;
}

}  // namespace

Result<std::unique_ptr<Disk>> UringDiskOpener::open(const std::string& path,
                                                    const OpenOptions& options) {
  constexpr std::string_view memory_prefix = "memory:";
  if (path.starts_with(memory_prefix))
    return open_memory_disk(reactor_, path.substr(memory_prefix.size()), options);
  SP_TRY(OpenedFile file, open_locked(path, options));
  const int fd = file.fd.get();
  const bool direct = fcntl(fd, F_SETFL, O_DIRECT) == 0;
  uint32_t alignment = file.sector_bytes;
  if (direct && !file.is_block_device) alignment = probe_alignment(fd);
  if (!direct) {
    log_.warning("no direct I/O here: going through the page cache, with fdatasync at each flush",
                 {{"path", path}});
  }
  if (!file.reserved.ok()) {
    log_.warning("a file has no room of its own: writes to it fail once its file system is full",
                 {{"path", path}, {"why", file.reserved.error().message()}});
  }
  if (file.size_bytes < alignment) {
    return Error(Code::invalid,
                 fmt::format("{} is too small to be a disk: {} bytes", path, file.size_bytes));
  }
  const bool read_only = options.mode == OpenOptions::Mode::read_only;
  return std::unique_ptr<Disk>(
      std::make_unique<UringDisk>(reactor_, path, std::move(file), alignment, read_only));
}

}  // namespace sp::io

#include "platform/io/linux/kernel_disk.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <deque>
#include <fstream>

#include "platform/io/drive_name.h"
#include "platform/io/linux/disk_threads.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/linux/memory_disk.h"
#include "platform/io/timed_disk.h"

namespace sp::io {

namespace {

enum class Kind : uint8_t { read, write, flush, discard };

// What the kernel says of the queue of a block device, or of the one that it is a partition of.
// For a file it is the device of its file system.
std::string queue_attribute(int fd, std::string_view name) {
  struct stat about {};
  if (fstat(fd, &about) != 0) return "";
  const dev_t device = S_ISBLK(about.st_mode) ? about.st_rdev : about.st_dev;
  for (const std::string_view folder : {"queue", "../queue"}) {
    std::ifstream file(
        fmt::format("/sys/dev/block/{}:{}/{}/{}", major(device), minor(device), folder, name));
    if (std::string line; std::getline(file, line)) return line;
  }
  return "";
}

// The nodes of devices lie on a tmpfs, too.
bool is_on_tmpfs(const OpenedFile& file) {
  struct statfs system {};
  return !file.is_block_device && fstatfs(file.fd.get(), &system) == 0 &&
         system.f_type == TMPFS_MAGIC;
}

DiskTraits traits_of(const OpenedFile& file) {
  if (!file.is_block_device) return {.volatile_cache = !is_on_tmpfs(file)};
  const std::string discard_bytes_max = queue_attribute(file.fd.get(), "discard_max_bytes");
  // A loop device would punch holes into its file, which then has no room of its own.
  const bool is_loop = !queue_attribute(file.fd.get(), "../loop/backing_file").empty();
  return {.volatile_cache = queue_attribute(file.fd.get(), "write_cache") != "write through",
          .wants_discards = !discard_bytes_max.empty() && discard_bytes_max != "0" && !is_loop};
}

class KernelDisk final : public Disk {
 public:
  KernelDisk(KernelReactor& reactor, std::unique_ptr<DiskQueue> queue, std::string path,
             OpenedFile file, uint32_t alignment, bool read_only)
      : reactor_(reactor),
        queue_(std::move(queue)),
        path_(std::move(path)),
        file_(std::move(file)),
        size_bytes_(file_.size_bytes / alignment * alignment),
        alignment_(alignment),
        read_only_(read_only),
        on_tmpfs_(is_on_tmpfs(file_)),
        traits_(traits_of(file_)) {}
  ~KernelDisk() override;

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
  struct Operation : KernelOperation {
    explicit Operation(KernelDisk& the_disk)
        : KernelOperation(&KernelDisk::completed), disk(the_disk) {}
    KernelDisk& disk;
    Request request;
    uint64_t progress = 0;
    std::array<iovec, gather_pieces_max> vectors{};
  };

  // Given to the kernel at once; beyond that requests wait here, where they can still be dropped.
  static constexpr size_t depth_max = 256;
  static constexpr uint64_t transfer_bytes_max =
      1u << 30;  // of one read or write; the kernel's own bound is a little below 2 GiB
  static constexpr uint64_t discard_bytes_max = 1u << 30;  // the destructor waits for one call
  // On tmpfs: a longer copy would hold up the reactor for more than a worker costs.
  static constexpr uint64_t direct_call_bytes_max = 256 << 10;

  void issue(Request request);
  void start(Operation& operation);
  void submit(Operation& operation);
  static unsigned fill_vectors(Operation& operation);
  void submit_transfer(Operation& operation);
  void discard_on_device(Operation& operation);
  static void completed(KernelOperation& operation) {
    auto& own = static_cast<Operation&>(operation);
    own.disk.complete(own);
  }
  void complete(Operation& operation);
  Status outcome(const Operation& operation) const;

  KernelReactor& reactor_;
  std::unique_ptr<DiskQueue> queue_;
  std::string path_;
  OpenedFile file_;
  uint64_t size_bytes_;
  uint32_t alignment_;
  bool read_only_;
  bool on_tmpfs_;
  DiskTraits traits_;
  std::unique_ptr<DiskQueue> discards_;  // of a block device, from its first discard on
  std::vector<std::unique_ptr<Operation>> operations_;
  std::vector<Operation*> idle_;
  std::deque<Request> waiting_;
};

constexpr int beyond_end = -ERANGE;  // no system call of ours answers this

KernelDisk::~KernelDisk() {
  discards_.reset();
  queue_.reset();
  std::vector<KernelOperation*> busy;
  for (auto& operation : operations_) {
    if (operation->state != KernelOperation::State::idle) busy.push_back(operation.get());
  }
  reactor_.abandon(busy);
  // All of them are over, but the kernel lets go of the file of the last ones later: closed alone,
  // it would stay locked against us, who may open it again at once.
  flock(file_.fd.get(), LOCK_UN);
}

void KernelDisk::issue(Request request) {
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

void KernelDisk::start(Operation& operation) {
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

// BLKDISCARD blocks, and io_uring has no such operation before Linux 6.12. Punching a hole is no
// substitute, because it writes zeros. Discards run one at a time, beside reads and writes.
void KernelDisk::discard_on_device(Operation& operation) {
  if (!discards_) {
    auto made = make_disk_threads(reactor_, file_.fd.get(), 1);
    if (!made.ok()) return reactor_.complete_later(operation, -EOPNOTSUPP);
    discards_ = std::move(made).value();
  }
  const Request& request = operation.request;
  const uint64_t step_bytes = std::min(request.size - operation.progress, discard_bytes_max);
  discards_->submit(operation, {.kind = DiskCall::Kind::discard,
                                .offset = request.offset + operation.progress,
                                .size_bytes = step_bytes});
}

// With what is not transferred yet. Returns their number.
unsigned KernelDisk::fill_vectors(Operation& operation) {
  const Request& request = operation.request;
  if (request.pieces.empty()) {
    operation.vectors[0] = {request.memory + operation.progress,
                            std::min(request.size - operation.progress, transfer_bytes_max)};
    return 1;
  }
  unsigned count = 0;
  uint64_t written = operation.progress;
  for (const Bytes piece : request.pieces) {
    const uint64_t skipped = std::min<uint64_t>(written, piece.size());
    written -= skipped;
    if (skipped == piece.size()) continue;
    operation.vectors[count++] = {const_cast<std::byte*>(piece.data()) + skipped,
                                  piece.size() - skipped};
  }
  return count;
}

void KernelDisk::submit_transfer(Operation& operation) {
  const Request& request = operation.request;
  const DiskCall call{
      .kind = request.kind == Kind::read ? DiskCall::Kind::read : DiskCall::Kind::write,
      .offset = request.offset + operation.progress,
      .vectors = {operation.vectors.data(), fill_vectors(operation)},
      .durable = on_tmpfs_ ? Durable::no : request.durable};
  if (on_tmpfs_ && request.size <= direct_call_bytes_max)
    reactor_.complete_later(operation, run_blocking(file_.fd.get(), call));
  else
    queue_->submit(operation, call);
}

void KernelDisk::submit(Operation& operation) {
  const Request& request = operation.request;
  if (request.kind == Kind::read || request.kind == Kind::write) return submit_transfer(operation);
  if (request.kind == Kind::discard && file_.is_block_device) return discard_on_device(operation);
  if (request.kind == Kind::flush && on_tmpfs_) return reactor_.complete_later(operation, 0);
  const auto kind =
      request.kind == Kind::flush ? DiskCall::Kind::flush : DiskCall::Kind::punch_hole;
  queue_->submit(operation, {.kind = kind, .offset = request.offset, .size_bytes = request.size});
}

void KernelDisk::complete(Operation& operation) {
  Request& request = operation.request;
  if (operation.result == -EINTR || operation.result == -EAGAIN) return submit(operation);
  if (operation.result > 0) {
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

Status KernelDisk::outcome(const Operation& operation) const {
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

Result<std::unique_ptr<Disk>> KernelDiskOpener::open(const std::string& path,
                                                     const OpenOptions& options) {
  constexpr std::string_view memory_prefix = "memory:";
  if (path.starts_with(memory_prefix))
    return open_memory_disk(reactor_, path.substr(memory_prefix.size()), options);
  if (const bool turns = path.starts_with(model_hard_disk_prefix);
      turns || path.starts_with(model_flash_prefix)) {
    SP_TRY(auto memory, open_memory_disk(reactor_, file_below(path), options));
    return with_timing(std::move(memory), turns ? DriveModel::hard_disk : DriveModel::flash,
                       reactor_, clock_);
  }
  SP_TRY(OpenedFile file, open_locked(path, options));
  const int fd = file.fd.get();
  const bool direct = fcntl(fd, F_SETFL, O_DIRECT) == 0;
  // Saves each read a look at the time of the last access. Only the owner of a file may set it.
  fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NOATIME);
  uint32_t alignment = file.sector_bytes;
  if (direct && !file.is_block_device) {
    const std::string sector = queue_attribute(fd, "logical_block_size");
    SP_CHECK(
        check_sector_size("the device below " + path, std::strtoull(sector.c_str(), nullptr, 10)));
    alignment = probe_alignment(fd);
  }
  if (!direct) {
    log_.warning("no direct I/O here: going through the page cache, with fdatasync at each flush",
                 {{"path", path}});
  }
  if (!file.reserved.ok()) {
    log_.warning("a file has no reserved space: writes to it fail once its file system is full",
                 {{"path", path}, {"why", file.reserved.error().message()}});
  }
  if (file.size_bytes < alignment) {
    return Error(Code::invalid,
                 fmt::format("{} is too small to be a disk: {} bytes", path, file.size_bytes));
  }
  const bool read_only = options.mode == OpenOptions::Mode::read_only;
  SP_TRY(auto queue, reactor_.make_disk_queue(fd));
  return std::unique_ptr<Disk>(std::make_unique<KernelDisk>(reactor_, std::move(queue), path,
                                                            std::move(file), alignment, read_only));
}

}  // namespace sp::io

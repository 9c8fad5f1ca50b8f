#include "backup/stream/fd_stream_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <vector>

namespace sp::replicate {

namespace {

constexpr size_t buffered_bytes = 256u << 10, pipe_bytes = 1u << 20, zeros_bytes = 256u << 10;
constexpr size_t tail_bytes = 512;
constexpr size_t room_bytes = 4096;  // that a pipe which is ready to be written takes (pipe(7))

// The mode limits what the default ACL of the folder grants (acl(5)). setfacl gives others the
// rights that they have in the folder, which nobody means for an image.
mode_t mode_of_new_output(const std::string& path) {
  const std::string folder = path.substr(0, path.rfind('/') + 1) + '.';
  return ::getxattr(folder.c_str(), "system.posix_acl_default", nullptr, 0) > 0 ? 0660 : 0600;
}

Error os_error(const std::string& what) {
  const Code code = errno == EPIPE || errno == ECONNRESET ? Code::closed
                    : errno == ENOENT                     ? Code::not_found
                    : errno == EEXIST                     ? Code::exists
                    : errno == ENOSPC || errno == EDQUOT  ? Code::no_space
                    : errno == EACCES || errno == EPERM   ? Code::not_authorised
                                                          : Code::io;
  return {code, what + ": " + std::strerror(errno)};
}

bool is_standard(const std::string& path) { return path.empty() || path == "-"; }

class FdSource final : public ByteSource {
 public:
  FdSource(io::Host& host, io::FdWatcher& watcher, OwnFd fd, std::string name, bool is_file)
      : host_(host),
        watcher_(watcher),
        fd_(std::move(fd)),
        name_(std::move(name)),
        is_file_(is_file),
        buffer_(buffered_bytes) {
    // More at a time costs fewer turns. Where the pipe may not grow it stays.
    if (!is_file) (void)fcntl(fd_.number(), F_SETPIPE_SZ, static_cast<int>(pipe_bytes));
  }

  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    into_ = into;
    done_ = std::move(done);
    pollfd now{fd_.number(), POLLIN, 0};
    if (is_file_ || begin_ < end_ || poll(&now, 1, 0) > 0)
      host_.reactor.post([weak = std::weak_ptr<char>(alive_), this] {
        if (weak.lock()) ready();
      });
    else
      watch_ = watcher_.watch_readable(fd_.number(), [this] { ready(); });
  }

  uint64_t skip_hole() override {
    if (!is_file_ || begin_ < end_) return 0;
    const off_t here = lseek(fd_.number(), 0, SEEK_CUR);
    const off_t data = here < 0 ? -1 : lseek(fd_.number(), here, SEEK_DATA);
    if (data >= 0) return static_cast<uint64_t>(data - here);
    const off_t end = errno == ENXIO ? lseek(fd_.number(), 0, SEEK_END) : here;
    return static_cast<uint64_t>(std::max<off_t>(end - here, 0));
  }

 private:
  // Small pieces come out of a buffer, large ones go where they are wanted.
  void ready() {
    size_t size = std::min(end_ - begin_, into_.size());
    if (size == 0) {
      const bool direct = into_.size() >= buffer_.size() / 2;
      const MutableBytes to = direct ? into_ : MutableBytes(buffer_);
      const ssize_t got = ::read(fd_.number(), to.data(), to.size());
      if (got < 0 && (errno == EINTR || errno == EAGAIN)) {
        if (!watch_) read(into_, std::move(done_));
        return;  // else it goes on
      }
      if (got < 0) return end(os_error("read " + name_));
      if (direct || got == 0) return end(static_cast<size_t>(got));
      begin_ = 0;
      end_ = static_cast<size_t>(got);
      size = std::min(end_, into_.size());
    }
    std::memcpy(into_.data(), buffer_.data() + begin_, size);
    begin_ += size;
    end(size);
  }
  void end(Result<size_t> result) {
    watch_.reset();
    done_.call_once(std::move(result));  // may destroy us
  }

  io::Host& host_;
  io::FdWatcher& watcher_;
  OwnFd fd_;
  std::string name_;
  bool is_file_;
  std::vector<std::byte> buffer_;
  size_t begin_ = 0, end_ = 0;
  MutableBytes into_;
  Callback<void(Result<size_t>)> done_;
  std::unique_ptr<io::FdWatch> watch_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

class FdSink final : public ByteSink {
 public:
  enum class Kind : uint8_t { file, pipe, socket };
  // `waits`: a write of more than there is room for would wait.
  FdSink(io::Host& host, io::FdWatcher& watcher, OwnFd fd, std::string name, Kind kind, bool waits,
         bool may_seek)
      : host_(host),
        watcher_(watcher),
        fd_(std::move(fd)),
        name_(std::move(name)),
        kind_(kind),
        waits_(waits),
        may_seek_(may_seek) {
    if (kind == Kind::pipe) (void)fcntl(fd_.number(), F_SETPIPE_SZ, static_cast<int>(pipe_bytes));
  }

  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    parts_ = {head, body};
    done_ = std::move(done);
    go_on();
  }

  void write_zeros(uint64_t size, Callback<void(Status)> done) override {
    done_ = std::move(done);
    if (may_seek_) {
      const bool good = lseek(fd_.number(), static_cast<off_t>(size), SEEK_CUR) >= 0;
      return end_later(good ? Status() : os_error("seek in " + name_));
    }
    if (zeros_.empty()) zeros_.resize(zeros_bytes);
    zeros_left_ = size;
    more_zeros();
    go_on();
  }

  void finish(Callback<void(Status)> done) override {
    done_ = std::move(done);
    if (kind_ != Kind::file) return end_later({});
    const bool good = (!may_seek_ || end_here()) && reach_disk();
    end_later(good ? Status() : os_error("write " + name_));
  }

 private:
  // What ends in a hole has its length from here.
  bool end_here() {
    const off_t end = lseek(fd_.number(), 0, SEEK_CUR);
    return end >= 0 && ftruncate(fd_.number(), end) == 0;
  }
  // Devices like /dev/null have nothing that could.
  bool reach_disk() { return fsync(fd_.number()) == 0 || errno == EINVAL; }
  void more_zeros() {
    const size_t size = std::min<uint64_t>(zeros_left_, zeros_.size());
    parts_ = {Bytes(zeros_).first(size), Bytes()};
    zeros_left_ -= size;
  }
  void go_on() {
    if (!waits_)
      host_.reactor.post([weak = std::weak_ptr<char>(alive_), this] {
        if (weak.lock()) ready();
      });
    else
      watch();
  }
  void watch() {
    if (!watch_) watch_ = watcher_.watch_writable(fd_.number(), [this] { ready(); });
  }

  ssize_t write_some() {
    size_t most = waits_ ? room_bytes : SIZE_MAX;
    std::array<iovec, 2> vector{};
    for (size_t i = 0; i < parts_.size(); ++i) {
      const size_t size = std::min(parts_[i].size(), most);
      vector[i] = {const_cast<std::byte*>(parts_[i].data()), size};
      most -= size;
    }
    if (kind_ != Kind::socket) return writev(fd_.number(), vector.data(), vector.size());
    msghdr message{};
    message.msg_iov = vector.data();
    message.msg_iovlen = vector.size();
    return sendmsg(fd_.number(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  }

  void ready() {
    while (!parts_[0].empty() || !parts_[1].empty() || zeros_left_ > 0) {
      if (parts_[0].empty() && parts_[1].empty()) more_zeros();
      const ssize_t put = write_some();
      if (put < 0 && errno == EINTR) continue;
      if (put < 0 && errno == EAGAIN) return watch();
      if (put < 0) return end(os_error("write " + name_));
      size_t left = static_cast<size_t>(put);
      for (Bytes& part : parts_) {
        const size_t done = std::min(left, part.size());
        part = part.subspan(done);
        left -= done;
      }
      if (waits_) break;  // until there is room again
      // A file always has room: others have their turn between the pieces of a long gap.
      if (kind_ == Kind::file && zeros_left_ > 0) {
        if (!watch_) go_on();
        return;  // else it goes on
      }
    }
    if (parts_[0].empty() && parts_[1].empty() && zeros_left_ == 0) end({});
  }
  void end_later(Status status) {
    outcome_ = std::move(status);
    host_.reactor.post([weak = std::weak_ptr<char>(alive_), this] {
      if (weak.lock()) end(std::move(outcome_));
    });
  }
  void end(Status status) {
    watch_.reset();
    zeros_left_ = 0;
    done_.call_once(std::move(status));  // may destroy us
  }

  io::Host& host_;
  io::FdWatcher& watcher_;
  OwnFd fd_;
  std::string name_;
  Kind kind_;
  bool waits_, may_seek_;
  std::array<Bytes, 2> parts_;
  std::vector<std::byte> zeros_;
  uint64_t zeros_left_ = 0;
  Status outcome_;
  Callback<void(Status)> done_;
  std::unique_ptr<io::FdWatch> watch_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace

OwnFd::~OwnFd() {
  if (fd_ >= 0) ::close(fd_);
}

Result<OpenedSource> open_source(io::Host& host, io::FdWatcher& watcher, const std::string& path) {
  const bool standard = is_standard(path);
  const std::string name = standard ? "standard input" : path;
  OwnFd fd(standard ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3)
                    : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat status {};
  if (fd.number() < 0 || fstat(fd.number(), &status) != 0) return os_error("open " + name);
  if (isatty(fd.number()) != 0)
    return Error(Code::refused, name + " is a terminal: give a file, or a pipe to read from");
  const bool is_file = S_ISREG(status.st_mode) || S_ISBLK(status.st_mode);
  OpenedSource opened;
  if (is_file) {
    const off_t here = lseek(fd.number(), 0, SEEK_CUR), end = lseek(fd.number(), 0, SEEK_END);
    if (here < 0 || end < 0 || lseek(fd.number(), here, SEEK_SET) < 0)
      return os_error("seek in " + name);
    opened.size_bytes = static_cast<uint64_t>(std::max<off_t>(end - here, 0));
    opened.tail.resize(std::min<uint64_t>(opened.size_bytes, tail_bytes));
    const auto size = static_cast<off_t>(opened.tail.size());
    const ssize_t got = pread(fd.number(), opened.tail.data(), opened.tail.size(), end - size);
    if (got < 0) return os_error("read " + name);
    opened.tail.resize(static_cast<size_t>(got));
  }
  opened.source = std::make_unique<FdSource>(host, watcher, std::move(fd), name, is_file);
  return opened;
}

Result<std::unique_ptr<ByteSink>> open_sink(io::Host& host, io::FdWatcher& watcher,
                                            const std::string& path, bool replace) {
  const bool standard = is_standard(path);
  const std::string name = standard ? "standard output" : path;
  struct stat status {};
  int flags = O_WRONLY | O_CREAT | O_CLOEXEC | (replace ? O_TRUNC : O_EXCL);
  // A device that is mounted, or held by another, is never written to: open(2), O_EXCL.
  if (replace && stat(path.c_str(), &status) == 0 && S_ISBLK(status.st_mode))
    flags = O_WRONLY | O_EXCL | O_CLOEXEC;
  OwnFd fd(standard ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3)
                    : ::open(path.c_str(), flags, mode_of_new_output(path)));
  if (fd.number() < 0 && errno == EBUSY)
    return Error(Code::refused, name + " is in use: it is mounted, or another process holds it");
  if (fd.number() < 0 || fstat(fd.number(), &status) != 0) return os_error("open " + name);
  if (isatty(fd.number()) != 0)
    return Error(Code::refused, name + " is a terminal: write to a file, or into a pipe");
  if (S_ISREG(status.st_mode)) {
    // Where it is not empty from here on, or grows at its end only, a hole would not be one.
    const off_t here = lseek(fd.number(), 0, SEEK_CUR);
    const bool appends = (fcntl(fd.number(), F_GETFL) & O_APPEND) != 0;
    const bool may_seek = here >= status.st_size && !appends;
    return std::unique_ptr<ByteSink>(std::make_unique<FdSink>(host, watcher, std::move(fd), name,
                                                              FdSink::Kind::file, false, may_seek));
  }
  if (S_ISSOCK(status.st_mode))
    return std::unique_ptr<ByteSink>(std::make_unique<FdSink>(host, watcher, std::move(fd), name,
                                                              FdSink::Kind::socket, false, false));
  if (S_ISBLK(status.st_mode) || S_ISCHR(status.st_mode))
    return std::unique_ptr<ByteSink>(std::make_unique<FdSink>(host, watcher, std::move(fd), name,
                                                              FdSink::Kind::file, false, false));
  // Opened anew, the same pipe has flags of our own; where that is not allowed, little at a time is
  // written to the one that there is.
  const std::string again = fmt::format("/proc/self/fd/{}", fd.number());
  OwnFd own(::open(again.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC));
  const bool waits = own.number() < 0;
  return std::unique_ptr<ByteSink>(
      std::make_unique<FdSink>(host, watcher, waits ? std::move(fd) : std::move(own), name,
                               FdSink::Kind::pipe, waits, false));
}

std::unique_ptr<ByteSource> own_source(io::Host& host, io::FdWatcher& watcher, OwnFd fd,
                                       const std::string& name) {
  return std::make_unique<FdSource>(host, watcher, std::move(fd), name, false);
}

std::unique_ptr<ByteSink> own_sink(io::Host& host, io::FdWatcher& watcher, OwnFd fd,
                                   const std::string& name) {
  const bool waits = fcntl(fd.number(), F_SETFL, fcntl(fd.number(), F_GETFL) | O_NONBLOCK) != 0;
  return std::make_unique<FdSink>(host, watcher, std::move(fd), name, FdSink::Kind::pipe, waits,
                                  false);
}

}  // namespace sp::replicate

// Descriptors as byte streams: pipes, sockets and files, also those that others have opened and
// share with us, whose flags are left as they are.
//
// The reactor never waits for a pipe or socket: it is woken when there is something to read, or
// room. Files are read and written at once, a mebibyte at the most. Thread rule: the reactor's.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "backup/stream/byte_stream.h"
#include "platform/io/host.h"
#include "platform/io/linux/fd_watch.h"

namespace sp::replicate {

class OwnFd {  // closes it; -1: none
 public:
  explicit OwnFd(int fd = -1) : fd_(fd) {}
  OwnFd(OwnFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  OwnFd& operator=(OwnFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~OwnFd();
  int number() const { return fd_; }

 private:
  int fd_;
};

// `path`: a file; "" or "-": standard input or output. `size_bytes`: of what is left of a file, 0
// when nobody knows. `tail`: its last bytes, up to 512. Code::refused for a terminal.
struct OpenedSource {
  std::unique_ptr<ByteSource> source;
  uint64_t size_bytes = 0;
  std::vector<std::byte> tail;
};
Result<OpenedSource> open_source(io::Host& host, io::FdWatcher& watcher, const std::string& path);
// A file is made, or emptied; one that exists is refused unless `replace`.
Result<std::unique_ptr<ByteSink>> open_sink(io::Host& host, io::FdWatcher& watcher,
                                            const std::string& path, bool replace);

// Ends of pipes or sockets that nobody else uses: their flags may change.
std::unique_ptr<ByteSource> own_source(io::Host& host, io::FdWatcher& watcher, OwnFd fd,
                                       const std::string& name);
std::unique_ptr<ByteSink> own_sink(io::Host& host, io::FdWatcher& watcher, OwnFd fd,
                                   const std::string& name);

}  // namespace sp::replicate

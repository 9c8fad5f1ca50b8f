// LenientRead: reads a range of a device. After an error it reads page by page, and gives zeros for
// the pages that fail. The device outlives the call, or drops its completions.
#pragma once
#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/limits.h"
#include "platform/io/disk.h"

namespace sp::disk {

// More unreadable pages than this are no trace of a power failure, but a device in trouble.
constexpr size_t unreadable_pages_max = 16;

class LenientRead : public std::enable_shared_from_this<LenientRead> {
 public:
  using Done = std::function<void(const std::vector<uint64_t>& unreadable_offsets)>;
  LenientRead(io::Disk& device, uint64_t offset, Buffer into, Done done)
      : device_(device), offset_(offset), into_(std::move(into)), done_(std::move(done)) {}

  void start() {
    device_.read(offset_, into_.mutable_bytes(), [self = shared_from_this()](const Status& status) {
      self->read_from(status.ok() ? self->into_.size() : 0);
    });
  }

 private:
  void read_from(size_t at) {
    if (at == into_.size() || unreadable_.size() > unreadable_pages_max) return done_(unreadable_);
    const MutableBytes page = into_.mutable_bytes().subspan(at, limits::block_bytes);
    device_.read(offset_ + at, page, [self = shared_from_this(), at, page](const Status& status) {
      if (!status.ok()) {
        std::ranges::fill(page, std::byte{0});
        self->unreadable_.push_back(self->offset_ + at);
      }
      self->read_from(at + page.size());
    });
  }

  io::Disk& device_;
  uint64_t offset_;
  Buffer into_;
  Done done_;
  std::vector<uint64_t> unreadable_;
};

}  // namespace sp::disk

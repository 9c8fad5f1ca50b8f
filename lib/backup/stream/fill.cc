#include "backup/stream/fill.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "platform/base/assert.h"

namespace sp::replicate {

namespace {
constexpr size_t writes_max = 1024;
constexpr uint64_t discard_bytes_max = 1u << 30;
}  // namespace

// Shared with completions that are on their way.
struct Fill::Work : std::enable_shared_from_this<Fill::Work> {
  struct Write {
    Buffer buffer;  // kept until it is over
    size_t size = 0;
  };
  Work(io::Host& host_, client::BlockDevice& device_, size_t bytes_max_)
      : host(host_), device(device_), bytes_max(bytes_max_) {}

  void begin(uint64_t offset, uint64_t length, Write write) {
    SP_ASSERT_OP(offset, >=, end);
    end = offset + length;
    held += write.size;
    ++in_flight;
    open.emplace(offset, std::move(write));
  }

  // From `at` on, of the range that began at `offset`. A client has a piece in memory for each
  // object of a discard: so there is one part after the other.
  void discard(uint64_t offset, uint64_t at, uint64_t to) {
    const uint64_t next = at + std::min(to - at, discard_bytes_max);
    device.discard(at, next - at, [self = shared_from_this(), offset, next, to](Status status) {
      if (!status.ok() || next == to) return self->ended(offset, std::move(status));
      self->discard(offset, next, to);
    });
  }

  void ended(uint64_t offset, Status status) {
    const auto found = open.find(offset);
    held -= found->second.size;
    --in_flight;
    if (status.ok()) {
      open.erase(found);
    } else {
      // It stays: nothing from here on counts as complete.
      found->second.buffer = Buffer();
      if (!error) error = std::move(status).error();
    }
    if (waits && is_over()) waits.call_once(outcome());
  }
  bool is_over() const {
    return for_all ? in_flight == 0 : error || (held < bytes_max && in_flight < writes_max);
  }
  Status outcome() const { return error ? Status(Error(*error)) : Status(); }

  io::Host& host;
  client::BlockDevice& device;
  const size_t bytes_max;
  uint64_t end = 0;                // of what was given
  std::map<uint64_t, Write> open;  // by offset
  size_t held = 0, in_flight = 0;
  std::optional<Error> error;
  Callback<void(Status)> waits;
  bool for_all = false;
};

Fill::Fill(io::Host& host, client::BlockDevice& device, size_t bytes_max)
    : work_(std::make_shared<Work>(host, device, bytes_max)) {}
Fill::~Fill() { work_->waits.reset(); }

void Fill::write(uint64_t offset, const Buffer& buffer, size_t at, size_t size) {
  const Bytes bytes = buffer.bytes().subspan(at, size);
  // A little of a large buffer is not to keep all of it.
  const bool little = 2 * size < buffer.size();
  const Buffer kept = little ? Buffer::copy_of(bytes) : buffer;
  work_->begin(offset, size, {kept, size});
  // With the work the content stays until it is not needed any more.
  work_->device.write(offset, little ? kept.bytes() : bytes, [work = work_, offset](Status status) {
    work->ended(offset, std::move(status));
  });
}

void Fill::zero(uint64_t offset, uint64_t size) {
  work_->begin(offset, size, {});
  work_->discard(offset, offset, offset + size);
}

void Fill::when_ready(Callback<void(Status)> ready) { wait(false, std::move(ready)); }
void Fill::when_done(Callback<void(Status)> done) { wait(true, std::move(done)); }

void Fill::wait(bool for_all, Callback<void(Status)> done) {
  SP_ASSERT(!work_->waits);
  work_->waits = std::move(done);
  work_->for_all = for_all;
  if (!work_->is_over()) return;
  work_->host.reactor.post([weak = std::weak_ptr(work_)] {
    const auto work = weak.lock();
    // What it waited for may have come meanwhile.
    if (work && work->waits && work->is_over()) work->waits.call_once(work->outcome());
  });
}

uint64_t Fill::complete_to(uint64_t given) const {
  return work_->open.empty() ? given : std::min(given, work_->open.begin()->first);
}

Task<Status> Fill::ready() {
  return Task<Status>::from_callback([this](auto resolve) { when_ready(resolve); });
}

Task<Status> Fill::done() {
  return Task<Status>::from_callback([this](auto resolve) { when_done(resolve); });
}

}  // namespace sp::replicate

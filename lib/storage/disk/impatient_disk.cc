#include "storage/disk/impatient_disk.h"

#include <algorithm>
#include <map>
#include <optional>

#include "platform/base/buffer.h"
#include "platform/base/lifetime.h"

namespace sp::disk {

namespace {

// The cluster waits longer for a disk.
constexpr io::Duration device_patience = std::chrono::seconds(2);

class ImpatientDisk final : public io::Disk {
 public:
  ImpatientDisk(io::Reactor& reactor, std::unique_ptr<io::Disk> device)
      : reactor_(reactor), timer_(reactor) {
    shared_->owner = this;
    shared_->device = std::move(device);
  }
  ~ImpatientDisk() override {
    shared_->owner = nullptr;
    if (!failure_) shared_->device.reset();
  }

  uint64_t size_bytes() const override { return shared_->device->size_bytes(); }
  uint32_t alignment() const override { return shared_->device->alignment(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override {
    const Buffer copy = Buffer::allocate(into.size());
    if (auto ticket = begin({into, std::move(done)}, copy))
      shared_->device->read(offset, copy.mutable_bytes(), std::move(*ticket));
  }
  void write(uint64_t offset, Bytes from, io::DiskDone done) override {
    write_gathered(offset, {&from, 1}, io::Durable::no, std::move(done));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override {
    const Buffer copy = Buffer::allocate(io::total_bytes(pieces));
    std::byte* to = copy.data();
    for (const Bytes piece : pieces) to = std::ranges::copy(piece, to).out;
    const Bytes bytes = copy.bytes();
    if (auto ticket = begin({{}, std::move(done)}, copy))
      shared_->device->write_gathered(offset, {&bytes, 1}, durable, std::move(*ticket));
  }
  void flush(io::DiskDone done) override {
    if (auto ticket = begin({{}, std::move(done)}, {})) shared_->device->flush(std::move(*ticket));
  }
  void discard(uint64_t, uint64_t, io::DiskDone done) override { flush(std::move(done)); }

 private:
  struct Call {
    MutableBytes into;  // of a read
    io::DiskDone done;
  };
  struct Shared {
    ImpatientDisk* owner = nullptr;
    std::unique_ptr<io::Disk> device;
  };

  // If the device drops it, the caller's completion is dropped too, because that one may hold the
  // owner of this disk.
  class Ticket {
   public:
    Ticket(const ImpatientDisk& disk, uint64_t number, Buffer copy)
        : reactor_(disk.reactor_), shared_(disk.shared_), number_(number), copy_(std::move(copy)) {}
    Ticket(Ticket&&) noexcept = default;
    Ticket& operator=(Ticket&&) = delete;
    ~Ticket() {
      if (shared_ && shared_->owner != nullptr)
        const auto gone = shared_->owner->calls_.extract(number_);
    }
    void operator()(const Status& status) {
      std::shared_ptr<Shared> shared = std::move(shared_);
      if (shared->owner != nullptr) shared->owner->end(number_, copy_, status);
      // A completion must not destroy its device.
      if (shared->owner == nullptr) reactor_.post([shared = std::move(shared)] {});
    }

   private:
    io::Reactor& reactor_;
    std::shared_ptr<Shared> shared_;
    uint64_t number_;
    Buffer copy_;
  };

  std::optional<Ticket> begin(Call call, const Buffer& copy) {
    calls_.emplace(++number_, std::move(call));
    if (failure_) {
      fail(*failure_);
      return std::nullopt;
    }
    watch();
    return Ticket(*this, number_, copy);
  }

  void end(uint64_t number, const Buffer& copy, const Status& status) {
    if (failure_) return;
    ended_++;
    if (!status.ok() && calls_.at(number).into.empty()) return fail(status.error());
    Call call = std::move(calls_.extract(number).mapped());
    if (status.ok() && !call.into.empty()) std::ranges::copy(copy.bytes(), call.into.begin());
    call.done.call_once(Status(status));
  }

  // It looks twice, because this process may have stood still rather than the device.
  void watch() {
    if (timer_.armed() || calls_.empty()) return;
    timer_.arm(device_patience / 2, [this, ended = ended_] {
      if (ended != ended_) return watch();
      timer_.arm(device_patience / 2, [this, ended] {
        ended != ended_ ? watch() : fail(Error(Code::timed_out, "its drive does not answer"));
      });
    });
  }

  void fail(const Error& why) {
    if (!failure_) failure_ = why;
    timer_.arm({}, [this] {
      for (const auto alive = lifetime_.watch(); !alive.expired() && !calls_.empty();)
        calls_.extract(calls_.begin()).mapped().done.call_once(*failure_);
    });
  }

  io::Reactor& reactor_;
  std::map<uint64_t, Call> calls_;
  uint64_t number_ = 0, ended_ = 0;
  std::optional<Error> failure_;
  io::Timer timer_;
  Lifetime lifetime_;
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace

std::unique_ptr<io::Disk> make_impatient(io::Reactor& reactor, std::unique_ptr<io::Disk> device) {
  return std::make_unique<ImpatientDisk>(reactor, std::move(device));
}

}  // namespace sp::disk

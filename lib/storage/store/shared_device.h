// SharedDevice: the device of a store as others use it, for what lies beside the store's regions.
//
// A flush is for all writes to a device, whoever asks for it. One that fails may have given them
// up, and the next one says nothing of that. So the store has to learn of it before its own next
// flush ends. A write that fails ends the store too, as one of its own does. Thread rule: the
// store's. Its completions run only while the device lives.
#pragma once
#include <functional>
#include <memory>
#include <utility>

#include "platform/io/disk.h"

namespace sp::store {

class SharedDevice final : public io::Disk {
 public:
  // `failed` is called before the completion of a write or flush that has failed, and may destroy
  // everything.
  SharedDevice(io::Disk& disk, std::function<void(const Error&)> failed)
      : disk_(disk), failed_(std::move(failed)) {}

  uint64_t size_bytes() const override { return disk_.size_bytes(); }
  uint32_t alignment() const override { return disk_.alignment(); }
  io::DiskTraits traits() const override { return disk_.traits(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override {
    disk_.read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, io::DiskDone done) override {
    disk_.write(offset, from, watched(std::move(done)));
  }
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override {
    disk_.write_gathered(offset, pieces, durable, watched(std::move(done)));
  }
  void flush(io::DiskDone done) override { disk_.flush(watched(std::move(done))); }
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override {
    disk_.discard(offset, size, std::move(done));
  }
  bool peek(uint64_t offset, MutableBytes into) const override { return disk_.peek(offset, into); }

 private:
  io::DiskDone watched(io::DiskDone done) {
    return [this, alive = std::weak_ptr<char>(alive_),
            then = std::make_unique<io::DiskDone>(std::move(done))](const Status& status) {
      if (!status.ok()) {
        const auto tell = failed_;
        tell(status.error());
      }
      if (!alive.expired()) then->call_once(Status(status));
    };
  }

  io::Disk& disk_;
  std::function<void(const Error&)> failed_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::store

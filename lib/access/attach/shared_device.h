// SharedDevice: a BlockDevice that takes any offset and size, for several front ends of one volume.
// Their writes to parts of the same block get one order here, so they cannot undo each other.
// It owns the device below. Thread rule: the reactor's.
#pragma once
#include <memory>

#include "access/attach/unaligned.h"

namespace sp::attach {

class SharedDevice final : public client::BlockDevice {
 public:
  // `going` runs at the start of the destruction, for the front ends that only borrow this device.
  explicit SharedDevice(std::unique_ptr<client::BlockDevice> device, Callback<void()> going = {})
      : going_(std::move(going)), bytes_(*device), device_(std::move(device)) {}
  ~SharedDevice() override {
    if (going_) going_.call_once();
  }

  bool takes_any_range() const override { return true; }
  uint64_t size_bytes() const override { return device_->size_bytes(); }
  bool read_only() const override { return device_->read_only(); }
  void read(uint64_t offset, MutableBytes into, Done done) override {
    bytes_.read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    bytes_.write(offset, from, std::move(done));
  }
  void write_stored(uint64_t offset, Bytes from, Done done) override {
    bytes_.write_stored(offset, from, std::move(done));
  }
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override {
    bytes_.read_buffer(offset, size, into, std::move(done));
  }
  void write_buffer(uint64_t offset, const Buffer& from, Done done) override {
    bytes_.write_buffer(offset, from, std::move(done));
  }
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override {
    bytes_.write_zeroes(offset, size, std::move(done));
  }
  void discard(uint64_t offset, uint64_t size, Done done) override {
    bytes_.discard(offset, size, std::move(done));
  }
  void flush(Done done) override { bytes_.flush(std::move(done)); }
  client::Inventory* inventory() override { return device_->inventory(); }

 private:
  Callback<void()> going_;
  Unaligned bytes_;
  std::unique_ptr<client::BlockDevice> device_;  // destroyed first, which drops its operations
};

}  // namespace sp::attach

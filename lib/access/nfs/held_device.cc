#include "access/nfs/held_device.h"

#include <cstring>

#include "platform/base/limits.h"

namespace sp::share {

namespace {
Error given_up() { return {Code::closed, "the share was given up"}; }
}  // namespace

HeldDevice::HeldDevice(io::Host& host, std::unique_ptr<client::BlockDevice> volume,
                       Callback<void()> gone)
    : host_(host), gone_(std::move(gone)), volume_(std::move(volume)) {}

HeldDevice::~HeldDevice() {
  *alive_ = false;
  if (gone_) gone_();
}

HeldDevice::Done HeldDevice::watched(Done done) {
  if (free_slots_.empty()) {
    free_slots_.push_back(open_.size());
    open_.emplace_back();
  }
  const size_t slot = free_slots_.back();
  free_slots_.pop_back();
  open_[slot] = std::move(done);
  return [this, slot](Status status) { finish(slot, std::move(status)); };
}

void HeldDevice::finish(size_t slot, Status status) {
  if (!status.ok() && status.error().code() == Code::closed) {
    fenced_ = true;
    return;
  }
  if (!status.ok()) error_last_ = status.error().message();
  free_slots_.push_back(slot);
  open_[slot].call_once(std::move(status));
}

void HeldDevice::later(Done done, Status status) {
  host_.reactor.post([alive = alive_, kept = std::make_unique<Done>(std::move(done)),
                      status = std::move(status)]() mutable {
    if (*alive) kept->call_once(std::move(status));
  });
}

bool HeldDevice::refuses(Done& done) {
  if (!volume_) later(std::move(done), given_up());
  return !volume_;
}

bool HeldDevice::skip_first(uint64_t& offset, uint64_t& size, Done& done) {
  offset = limits::block_bytes;
  size -= limits::block_bytes;
  if (size == 0) later(std::move(done), {});
  return size != 0;
}

void HeldDevice::read(uint64_t offset, MutableBytes into, Done done) {
  if (refuses(done)) return;
  uint64_t size = into.size();
  if (first_ && offset == 0 && size != 0) {
    std::memcpy(into.data(), first_.data(), first_.size());
    if (!skip_first(offset, size, done)) return;
  }
  volume_->read(offset, into.last(size), watched(std::move(done)));
}

void HeldDevice::write(uint64_t offset, Bytes from, Done done) {
  if (refuses(done)) return;
  uint64_t size = from.size();
  if (first_ && offset == 0 && size != 0) {
    std::memcpy(first_.data(), from.data(), first_.size());
    if (!skip_first(offset, size, done)) return;
  }
  volume_->write(offset, from.last(size), watched(std::move(done)));
}

void HeldDevice::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  if (refuses(done)) return;
  if (first_ && offset == 0 && size != 0) {
    keep_first_block();
    if (!skip_first(offset, size, done)) return;
  }
  volume_->write_zeroes(offset, size, watched(std::move(done)));
}

void HeldDevice::discard(uint64_t offset, uint64_t size, Done done) {
  if (refuses(done)) return;
  if (first_ && offset == 0 && size != 0) {
    keep_first_block();
    if (!skip_first(offset, size, done)) return;
  }
  volume_->discard(offset, size, watched(std::move(done)));
}

void HeldDevice::flush(Done done) {
  if (!refuses(done)) volume_->flush(watched(std::move(done)));
}

void HeldDevice::abandon() {
  size_bytes_ = size_bytes();
  volume_.reset();
  for (Done& done : open_)
    if (done) later(std::move(done), given_up());
}

void HeldDevice::keep_first_block() { first_ = Buffer::zeroed(limits::block_bytes); }

void HeldDevice::put_first_block(Done done) {
  if (refuses(done)) return;
  const Buffer block = Buffer::copy_of(first_.bytes());
  volume_->write(0, block.bytes(),
                 watched([this, block, kept = std::make_unique<Done>(std::move(done))](Status s) {
                   if (s.ok()) first_ = {};
                   kept->call_once(std::move(s));
                 }));
}

}  // namespace sp::share

#include "access/vhost/request.h"

#include <algorithm>
#include <utility>

#include "platform/base/limits.h"

namespace sp::vhost {

namespace {

bool is_inside(const client::BlockDevice& device, uint64_t sector, uint64_t size_bytes) {
  const uint64_t sectors = device.size_bytes() / sector_bytes;
  return size_bytes % sector_bytes == 0 && sector <= sectors &&
         size_bytes / sector_bytes <= sectors - sector;
}

// A piece is what the volume sends as one message, which needs no further copy. No block is split.
uint64_t piece_bytes(uint64_t offset, uint64_t end) {
  return std::min({end - offset, limits::io_bytes_max - offset % limits::block_bytes,
                   limits::object_bytes - offset % limits::object_bytes});
}

template <class T>
bool read_struct(Segments& from, GuestMemory& memory, T& into) {
  return from.read(memory, std::as_writable_bytes(std::span(&into, 1)));
}

}  // namespace

bool Request::start(GuestMemory& memory, client::BlockDevice* device, const std::string& serial) {
  status_address_ = chain.writable.take_last_byte();
  weight_ = request_weight_min;
  returns_data_ = false;
  offset_ = end_ = returned_bytes_ = 0;
  answer_ = device == nullptr ? Answer::error : dispatch(memory, *device, serial);
  return operations_ > 0;
}

bool Request::next_step(GuestMemory& memory, client::BlockDevice& device) {
  if (offset_ == end_) return false;
  end_step(memory);
  if (!is_inside(device, offset_ / sector_bytes, end_ - offset_)) answer_ = Answer::error;
  if (answer_ == Answer::ok)
    answer_ = returns_data_ ? read_step(device) : write_step(memory, device);
  return operations_ > 0;
}

Answer Request::dispatch(GuestMemory& memory, client::BlockDevice& device,
                         const std::string& serial) {
  RequestHeader header;
  if (!read_struct(chain.readable, memory, header)) return Answer::error;
  switch (header.type) {
    case RequestType::read: return read(device, header.sector);
    case RequestType::write: return write(memory, device, header.sector);
    case RequestType::discard:
    case RequestType::write_zeroes: return clear(memory, device, header.type);
    case RequestType::flush: device.flush(operation()); return Answer::ok;
    case RequestType::serial: {
      std::string padded = serial;
      padded.resize(std::min<uint64_t>(serial_bytes, chain.writable.size_bytes()));
      pieces_.push_back(Buffer::copy_of(as_bytes(padded)));
      returns_data_ = true;
      return Answer::ok;
    }
  }
  return Answer::unsupported;
}

Answer Request::read(client::BlockDevice& device, uint64_t sector) {
  const uint64_t size = chain.writable.size_bytes();
  if (chain.readable.size_bytes() > 0 || size > transfer_bytes_max ||
      !is_inside(device, sector, size))
    return Answer::error;
  weight_ = std::clamp(size, weight_, step_bytes_max);
  returns_data_ = true;
  offset_ = sector * sector_bytes;
  end_ = offset_ + size;
  return read_step(device);
}

Answer Request::read_step(client::BlockDevice& device) {
  const uint64_t end = std::min(end_, offset_ + step_bytes_max);
  const uint64_t begin = std::exchange(offset_, end);
  // The device keeps a reference to each piece, so the list is complete before the first read.
  for (uint64_t at = begin; at < end; at += piece_bytes(at, end)) pieces_.emplace_back();
  uint64_t offset = begin;
  for (Buffer& piece : pieces_) {
    const uint64_t bytes = piece_bytes(offset, end);
    device.read_buffer(offset, bytes, piece, operation());
    offset += bytes;
  }
  return Answer::ok;
}

Answer Request::write(GuestMemory& memory, client::BlockDevice& device, uint64_t sector) {
  const uint64_t size = chain.readable.size_bytes();
  if (device.read_only() || chain.writable.size_bytes() > 0 || size > transfer_bytes_max ||
      !is_inside(device, sector, size))
    return Answer::error;
  // A write that fails while it is copied would use this thread, and count against no limit.
  if (!chain.readable.are_in(memory)) return Answer::error;
  weight_ = std::clamp(size, weight_, step_bytes_max);
  offset_ = sector * sector_bytes;
  end_ = offset_ + size;
  return write_step(memory, device);
}

Answer Request::write_step(GuestMemory& memory, client::BlockDevice& device) {
  const uint64_t end = std::min(end_, offset_ + step_bytes_max);
  const uint64_t begin = std::exchange(offset_, end);
  for (uint64_t at = begin; at < end; at += pieces_.back().size()) {
    pieces_.push_back(Buffer::allocate(piece_bytes(at, end)));
    if (!chain.readable.read(memory, pieces_.back().mutable_bytes())) return Answer::error;
  }
  uint64_t offset = begin;
  for (const Buffer& piece : pieces_) {
    device.write_buffer(offset, piece, operation());
    offset += piece.size();
  }
  return Answer::ok;
}

Answer Request::clear(GuestMemory& memory, client::BlockDevice& device, RequestType type) {
  SectorRange range;
  if (device.read_only() || !read_struct(chain.readable, memory, range)) return Answer::error;
  const uint32_t known_flags = type == RequestType::write_zeroes ? SectorRange::may_unmap : 0;
  if (chain.readable.size_bytes() > 0 || (range.flags & ~known_flags) != 0)
    return Answer::unsupported;
  const uint64_t size = uint64_t{range.count} * sector_bytes;
  if (size > discard_bytes_max || !is_inside(device, range.sector, size)) return Answer::error;
  if (size == 0) return Answer::ok;
  weight_ *= 1 + size / limits::object_bytes;  // the volume makes a request for each object
  if (type == RequestType::discard)
    device.discard(range.sector * sector_bytes, size, operation());
  else
    device.write_zeroes(range.sector * sector_bytes, size, operation());
  return Answer::ok;
}

client::BlockDevice::Done Request::operation() {
  ++operations_;
  return [self = shared_from_this()](const Status& status) {
    if (!status.ok()) self->answer_ = Answer::error;
    if (--self->operations_ == 0) self->ended_(*self);
  };
}

void Request::end_step(GuestMemory& memory) {
  for (const Buffer& piece : pieces_) {
    if (!returns_data_ || answer_ != Answer::ok) break;
    if (chain.writable.write(memory, piece.bytes()))
      returned_bytes_ += piece.size();
    else
      answer_ = Answer::error;
  }
  pieces_.clear();
}

uint32_t Request::finish(GuestMemory& memory) {
  end_step(memory);
  if (memory.write(status_address_, struct_bytes(answer_))) ++returned_bytes_;
  return static_cast<uint32_t>(returned_bytes_);
}

}  // namespace sp::vhost

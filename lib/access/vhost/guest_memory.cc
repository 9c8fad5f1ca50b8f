#include "access/vhost/guest_memory.h"

#include <algorithm>
#include <cstring>

#include "platform/base/planted.h"

namespace sp::vhost {

MutableBytes GuestMemory::first_part(uint64_t address, uint64_t size) const {
  for (const Region& region : regions_) {
    const uint64_t offset = address - region.address;
    if (offset < region.bytes.size())
      return region.bytes.subspan(offset, std::min<uint64_t>(size, region.bytes.size() - offset));
  }
  return {};
}

std::byte* GuestMemory::find(uint64_t address, uint64_t size) const {
  const MutableBytes part = first_part(address, size);
  return part.size() == size ? part.data() : nullptr;
}

bool GuestMemory::contains(uint64_t address, uint64_t size) const {
  while (size > 0) {
    const uint64_t part = first_part(address, size).size();
    if (part == 0) return false;
    address += part;
    size -= part;
  }
  return true;
}

bool GuestMemory::read(uint64_t address, MutableBytes into) {
  while (!into.empty()) {
    const Bytes part = first_part(address, into.size());
    if (part.empty()) return false;
    std::memcpy(into.data(), part.data(), part.size());
    address += part.size();
    into = into.subspan(part.size());
  }
  // The compiler must not replace a later look at the copy by a second read of the guest's memory.
  std::atomic_signal_fence(std::memory_order_seq_cst);
  accessed();
  return !is_lost;
}

bool GuestMemory::write(uint64_t address, Bytes from) {
  while (!from.empty()) {
    const MutableBytes part = first_part(address, from.size());
    if (part.empty()) return false;
    if (SP_PLANTED_BUG(vhost_logged_before_written)) log_written(address, part.size());
    std::memcpy(part.data(), from.data(), part.size());
    if (!SP_PLANTED_BUG(vhost_logged_before_written)) log_written(address, part.size());
    address += part.size();
    from = from.subspan(part.size());
  }
  return true;
}

void GuestMemory::log_written(uint64_t address, uint64_t size) {
  accessed();
  if (log_.empty()) return;
  const uint64_t last = (address + size - 1) / log_page_bytes;
  for (uint64_t page = address / log_page_bytes; page <= last && page / 8 < log_.size(); ++page) {
    __atomic_fetch_or(reinterpret_cast<uint8_t*>(&log_[page / 8]),
                      static_cast<uint8_t>(1u << page % 8), __ATOMIC_SEQ_CST);
  }
  accessed();
}

void Segments::clear() {
  segments_.clear();
  first_ = 0;
  size_bytes_ = 0;
}

void Segments::add(uint64_t address, uint32_t size) {
  if (size == 0) return;
  segments_.push_back({address, size});
  size_bytes_ += size;
}

bool Segments::are_in(const GuestMemory& memory) const {
  return std::ranges::all_of(std::span(segments_).subspan(first_), [&memory](const Segment& part) {
    return memory.contains(part.address, part.size);
  });
}

Segments::Segment Segments::take(uint64_t size_max) {
  Segment& first = segments_[first_];
  const Segment taken{first.address, std::min(first.size, size_max)};
  first.address += taken.size;
  first.size -= taken.size;
  size_bytes_ -= taken.size;
  if (first.size == 0) ++first_;
  return taken;
}

bool Segments::read(GuestMemory& memory, MutableBytes into) {
  if (into.size() > size_bytes_) return false;
  while (!into.empty()) {
    const Segment part = take(into.size());
    if (!memory.read(part.address, into.first(part.size))) return false;
    into = into.subspan(part.size);
  }
  return true;
}

bool Segments::write(GuestMemory& memory, Bytes from) {
  if (from.size() > size_bytes_) return false;
  while (!from.empty()) {
    const Segment part = take(from.size());
    if (!memory.write(part.address, from.first(part.size))) return false;
    from = from.subspan(part.size);
  }
  return true;
}

uint64_t Segments::take_last_byte() {
  Segment& last = segments_.back();
  --size_bytes_;
  --last.size;
  const uint64_t address = last.address + last.size;
  if (last.size == 0) segments_.pop_back();
  return address;
}

}  // namespace sp::vhost

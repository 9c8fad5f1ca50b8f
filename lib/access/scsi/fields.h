// The big-endian fields of SCSI: reading them from a CDB or a parameter list, and Page, which
// builds what a command returns. Plain values.
#pragma once
#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "platform/base/assert.h"
#include "platform/base/buffer.h"

namespace sp::scsi {

using Octets = std::span<const uint8_t>;

inline Octets octets_of(const Buffer& buffer) {
  return {reinterpret_cast<const uint8_t*>(buffer.data()), buffer.size()};
}

inline bool only_zeros(Octets octets) {
  return octets.empty() ||
         (octets[0] == 0 && std::equal(octets.begin() + 1, octets.end(), octets.begin()));
}

// The caller has seen to it that the field is there.
inline uint64_t field(Octets octets, size_t at, size_t size) {
  SP_ASSERT_OP(at + size, <=, octets.size());
  uint64_t value = 0;
  for (size_t i = 0; i < size; ++i) value = value << 8 | octets[at + i];
  return value;
}

// Grows with zeros to hold what is set.
class Page {
 public:
  explicit Page(size_t size = 0) : octets_(size) {}

  Page& set(size_t at, size_t size, uint64_t value) {
    grow(at + size);
    for (size_t i = size; i-- > 0; value >>= 8) octets_[at + i] = static_cast<uint8_t>(value);
    return *this;
  }
  Page& add(size_t size, uint64_t value) { return set(octets_.size(), size, value); }
  Page& add(Octets more) {
    for (const uint8_t octet : more) octets_.push_back(octet);
    return *this;
  }
  Page& add(const Page& more) { return add(more.octets()); }
  Page& add(std::string_view text) {
    return add(Octets(reinterpret_cast<const uint8_t*>(text.data()), text.size()));
  }
  // With a null at its end, and more of them up to a multiple of four bytes.
  Page& add_padded(std::string_view text) { return add(text).add(4 - text.size() % 4, 0); }
  Page& grow(size_t size) {
    octets_.resize(std::max(size, octets_.size()));
    return *this;
  }
  // Sets a field that counts the bytes behind it.
  Page& count_rest(size_t at, size_t size) { return set(at, size, octets_.size() - at - size); }

  size_t size() const { return octets_.size(); }
  Octets octets() const { return octets_; }

 private:
  std::vector<uint8_t> octets_;
};

}  // namespace sp::scsi

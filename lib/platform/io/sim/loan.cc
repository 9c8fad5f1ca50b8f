#include "platform/io/sim/loan.h"

#include <algorithm>

#include "platform/base/assert.h"
#include "platform/base/checksum.h"

namespace sp::io {

namespace {

constexpr std::byte mark{0xa5};
constexpr size_t marked_at_each_end = 32;

uint64_t checksum_of(std::span<const Bytes> parts) {
  uint64_t checksum = 0;
  for (const Bytes part : parts) checksum = crc64(part, checksum);
  return checksum;
}

}  // namespace

void SimLoan::lend(std::span<const Bytes> parts) {
  parts_.assign(parts.begin(), parts.end());
  checksum_ = checksum_of(parts_);
}

void SimLoan::lend_to_fill(MutableBytes into) {
  const size_t size = std::min(into.size(), marked_at_each_end);
  std::ranges::fill(into.first(size), mark);
  std::ranges::fill(into.last(size), mark);
  marked_ = into;
}

void SimLoan::take_back() {
  const bool lent_bytes_are_unchanged = checksum_of(parts_) == checksum_;
  SP_ASSERT(lent_bytes_are_unchanged);
  const size_t size = std::min(marked_.size(), marked_at_each_end);
  const auto is_marked = [](std::byte byte) { return byte == mark; };
  const bool lent_room_is_untouched = std::ranges::all_of(marked_.first(size), is_marked) &&
                                      std::ranges::all_of(marked_.last(size), is_marked);
  SP_ASSERT(lent_room_is_untouched);
  parts_.clear();
  checksum_ = 0;
  marked_ = {};
}

}  // namespace sp::io

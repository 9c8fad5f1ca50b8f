#include "cluster/stripe/rows.h"

#include <algorithm>
#include <array>

#include "platform/base/assert.h"
#include "platform/base/erasure.h"

namespace sp::stripe {

static_assert(erasure::data_max == map::data_columns_max && erasure::parity == map::parity_columns);

Bytes zero_block() {
  static constexpr std::array<std::byte, limits::block_bytes> zeros{};
  return zeros;
}

void make_parity(uint32_t k, std::span<const Bytes> members, MutableBytes p, MutableBytes q) {
  constexpr size_t size = limits::block_bytes;
  SP_ASSERT(members.size() == k && k <= erasure::data_max);
  SP_ASSERT(p.size() == q.size() && p.size() % size == 0);
  for (const Bytes member : members)
    SP_ASSERT(member.size() <= p.size() && member.size() % size == 0);
  std::array<Bytes, erasure::data_max> row;
  for (size_t at = 0; at < p.size(); at += size) {
    for (uint32_t i = 0; i < k; ++i)
      row[i] = at < members[i].size() ? members[i].subspan(at, size) : zero_block();
    erasure::encode({row.data(), k}, p.subspan(at, size), q.subspan(at, size));
  }
}

bool compute_block(uint32_t k, std::span<const Bytes> row, uint32_t position, MutableBytes into) {
  SP_ASSERT(row.size() == k + erasure::parity && k <= erasure::data_max);
  std::array<Bytes, erasure::data_max + erasure::parity> taken;
  uint32_t count = 0;
  for (uint32_t i = 0; i < row.size() && count < k; ++i) {
    if (i == position || row[i].empty()) continue;
    taken[i] = row[i];
    ++count;
  }
  if (count == k) erasure::compute({taken.data(), row.size()}, position, into);
  return count == k;
}

uint32_t row_of(const BlockSet& member, uint32_t block) {
  return static_cast<uint32_t>((member << (member.size() - block)).count());
}

std::optional<uint16_t> block_in_row(const BlockSet& member, uint32_t row) {
  if (row >= member.count()) return std::nullopt;
  if (member.all()) return static_cast<uint16_t>(row);
  uint32_t low = row, high = limits::blocks_per_object;  // it is in [low, high)
  while (high - low > 1) {
    const uint32_t middle = (low + high) / 2;
    (row_of(member, middle) <= row ? low : high) = middle;
  }
  return static_cast<uint16_t>(low);
}

}  // namespace sp::stripe

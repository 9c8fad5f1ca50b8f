#include "cluster/stripe/head.h"

#include <algorithm>

#include "cluster/stripe/note.h"
#include "platform/base/assert.h"

namespace sp::stripe {

namespace {
constexpr size_t crcs_at(size_t k) { return 16 + k * limits::blocks_per_object / 8; }
}  // namespace

uint32_t Head::rows() const {
  size_t most = 0;
  for (const BlockSet& member : members) most = std::max(most, member.count());
  return static_cast<uint32_t>(most);
}

uint32_t Head::all() const {
  size_t sum = 0;
  for (const BlockSet& member : members) sum += member.count();
  return static_cast<uint32_t>(sum);
}

uint32_t Head::blocks() const { return head_blocks(static_cast<uint32_t>(members.size()), all()); }

size_t Head::crc_at(uint32_t position, uint32_t row) const {
  size_t before = row;
  for (uint32_t member = 0; member < position; ++member) before += members[member].count();
  return crcs_at(members.size()) + before * sizeof(uint64_t);
}

uint32_t head_blocks(uint32_t k, uint32_t all) {
  const size_t bytes = crcs_at(k) + all * sizeof(uint64_t);
  return static_cast<uint32_t>((bytes + limits::block_bytes - 1) / limits::block_bytes);
}

Buffer encode(const Head& head, std::span<const uint64_t> crcs) {
  SP_ASSERT_OP(crcs.size(), ==, size_t{head.all()});
  Writer out;
  out.number(head.number.packed()).number(static_cast<uint16_t>(head.members.size()));
  out.number(head.shift).number(uint32_t{0});
  for (const BlockSet& member : head.members) put_blocks(out, member);
  for (const uint64_t crc : crcs) out.number(crc);
  const std::vector<std::byte> bytes = std::move(out).take();
  Buffer blocks = Buffer::zeroed(size_t{head.blocks()} * limits::block_bytes);
  std::copy(bytes.begin(), bytes.end(), blocks.data());
  return blocks;
}

std::optional<Head> decode_head(Bytes first_block) {
  if (first_block.size() != limits::block_bytes) return std::nullopt;
  Reader in(first_block);
  Head head;
  head.number = Version::from_packed(in.number<uint64_t>());
  const auto k = in.number<uint16_t>();
  head.shift = in.number<uint16_t>();
  if (in.number<uint32_t>() != 0 || head.number.is_zero() || head.shift >= map::coded_sets_max ||
      (k != 2 && k != 4 && k != 8))
    return std::nullopt;
  for (uint32_t member = 0; member < k; ++member) head.members.push_back(take_blocks(in));
  if (head.all() == 0) return std::nullopt;
  return head;
}

}  // namespace sp::stripe

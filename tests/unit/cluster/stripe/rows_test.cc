#include "cluster/stripe/rows.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

namespace sp::stripe {
namespace {

using Block = std::vector<std::byte>;
constexpr size_t size = limits::block_bytes;

Block noise(uint64_t seed, size_t blocks) {
  Block bytes(blocks * size);
  for (size_t i = 0; i < bytes.size(); ++i) bytes[i] = std::byte(mix64(seed << 32 | i));
  return bytes;
}

// k members, each with so many blocks as `blocks` says, then P and Q of two rows.
std::vector<Block> coded(uint32_t k, size_t (*blocks)(uint32_t position)) {
  std::vector<Block> columns;
  for (uint32_t i = 0; i < k; ++i) columns.push_back(noise(i, blocks(i)));
  Block p(2 * size), q(2 * size);
  make_parity(k, std::vector<Bytes>(columns.begin(), columns.end()), p, q);
  columns.push_back(p);
  columns.push_back(q);
  return columns;
}

TEST_CASE("any two columns of each scheme are computed from the others, and three are not") {
  for (const uint32_t k : {2u, 4u, 8u}) {
    const auto columns = coded(k, [](uint32_t position) { return size_t{2} - position % 3; });
    for (size_t at = 0; at < 2 * size; at += size) {
      std::vector<Bytes> whole;
      for (const Block& column : columns)
        whole.push_back(at < column.size() ? Bytes(column).subspan(at, size) : zero_block());
      for (uint32_t wanted = 0; wanted < k + 2; ++wanted)
        for (uint32_t other = 0; other < k + 2; ++other) {
          std::vector<Bytes> row = whole;
          row[wanted] = row[other] = {};
          Block block(size, std::byte{7});
          REQUIRE(compute_block(k, row, wanted, block));
          CHECK(std::ranges::equal(block, whole[wanted]));
          const uint32_t third = (other + 1) % (k + 2);
          row[third] = {};
          CHECK_EQ(compute_block(k, row, wanted, block), wanted == other || wanted == third);
        }
    }
  }
}

TEST_CASE("parity is that of RAID 6, as disks hold it") {
  const auto columns = coded(8, [](uint32_t) { return size_t{2}; });
  Block p(2 * size), q(2 * size);
  for (size_t position = 8; position-- > 0;)
    for (size_t i = 0; i < p.size(); ++i) {
      const auto doubled = std::to_integer<unsigned>(q[i]) << 1;
      q[i] = std::byte(doubled > 0xff ? doubled ^ 0x11d : doubled) ^ columns[position][i];
      p[i] ^= columns[position][i];
    }
  CHECK(p == columns[8]);
  CHECK(q == columns[9]);
}

TEST_CASE("the rows of a member are its blocks in their order") {
  for (const std::vector<uint16_t>& blocks : {std::vector<uint16_t>{0, 1, 64, 1023}, {5}, {1023}}) {
    BlockSet member;
    for (const uint16_t block : blocks) member.set(block);
    uint32_t row = 0;
    for (const uint16_t block : blocks) {
      CHECK_EQ(row_of(member, block), row);
      CHECK(block_in_row(member, row++) == block);
    }
    CHECK_FALSE(block_in_row(member, row));
  }
}

}  // namespace
}  // namespace sp::stripe

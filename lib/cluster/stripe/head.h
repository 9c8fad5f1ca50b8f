// Head: what the rows of a stripe are made of, and the checksums of its data. Both columns of
// parity have it. A value; format: sp-disk-format(5).
//
// Its first block has all but the checksums, so that a reader of one row needs two of its blocks.
#pragma once
#include <optional>
#include <span>
#include <vector>

#include "cluster/stripe/names.h"
#include "platform/base/buffer.h"

namespace sp::stripe {

struct Head {
  Version number;
  uint16_t shift = 0;             // of the layer: which objects the members are
  std::vector<BlockSet> members;  // by position, k of them: the blocks in that column

  uint32_t rows() const;
  uint32_t all() const;     // blocks of all members
  uint32_t blocks() const;  // that the head takes
  // Where in the head the CRC-64 of that member's block in this row is, in bytes. They follow each
  // other member after member, and none lies in two blocks.
  size_t crc_at(uint32_t position, uint32_t row) const;
  bool operator==(const Head&) const = default;
};

uint32_t head_blocks(uint32_t k, uint32_t all);
// `crcs`: all() of them, in the order of crc_at.
Buffer encode(const Head& head, std::span<const uint64_t> crcs);
std::optional<Head> decode_head(Bytes first_block);

}  // namespace sp::stripe

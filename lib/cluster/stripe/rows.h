// Rows of a stripe (stripe/names.h): their parity, and any block of them from k others. Pure.
#pragma once
#include <optional>
#include <span>

#include "cluster/stripe/names.h"
#include "platform/base/bytes.h"

namespace sp::stripe {

// Of rows that follow each other. `members`: k, by position; each has whole blocks, as many as `p`
// or fewer: it is zeros beyond.
void make_parity(uint32_t k, std::span<const Bytes> members, MutableBytes p, MutableBytes q);

// What a member with fewer rows has in a row.
Bytes zero_block();

// `row`: k + 2 blocks, by position; empty: not known. Computes the one at `position` from the first
// k others that are known. False: there are fewer.
bool compute_block(uint32_t k, std::span<const Bytes> row, uint32_t position, MutableBytes into);

// Of a member with these blocks: the row that one of them is in, and the block in a row.
uint32_t row_of(const BlockSet& member, uint32_t block);
std::optional<uint16_t> block_in_row(const BlockSet& member, uint32_t row);

}  // namespace sp::stripe

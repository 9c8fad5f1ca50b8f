// Reed-Solomon coding over GF(2^8), by ISA-L: k columns of data and two of parity, of which any k
// give the others. Column k is the sum of the data, column k + 1 the sum of 2^q times column q, as
// in RAID 6 (gf_gen_rs_matrix; polynomial 0x11d). Stable for ever: disks hold it.
//
// k is 2, 4 or 8. All pieces of one call are of one size. Pure; any thread.
#pragma once
#include <cstdint>
#include <span>

#include "platform/base/bytes.h"

namespace sp::erasure {

constexpr uint32_t data_max = 8, parity = 2;

// `data`: k pieces.
void encode(std::span<const Bytes> data, MutableBytes p, MutableBytes q);

// `columns`: k + 2 pieces, by position. Exactly two are empty: `wanted`, and another one.
void compute(std::span<const Bytes> columns, uint32_t wanted, MutableBytes into);

}  // namespace sp::erasure

// Overwrites the bytes that a beacon's files still hold of earlier states, such as secrets of hosts
// from before they were sealed. Thread rule: one reactor.
#pragma once
#include <functional>

#include "platform/io/disk.h"

namespace sp::beacon {

constexpr uint64_t wipe_piece_bytes = 1u << 20;

// Writes zeros over the pages of one piece that are not needed. The piece begins at `offset`, and
// ends at `end` at the latest. Pages of zeros are left alone, so a sparse file does not grow.
// Nobody else may write to the piece meanwhile. It does not flush.
void wipe_piece(io::Disk& disk, uint64_t offset, uint64_t end,
                std::function<bool(uint64_t page_offset)> is_needed, io::DiskDone done);

}  // namespace sp::beacon

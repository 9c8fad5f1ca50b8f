// ColumnReader: blocks of one column of a stripe (stripe/names.h), wherever they can be had: from
// the column's disk, else computed from any k others of their rows. One for each server.
//
// Each block that enters a computation was verified, and each block of data that leaves one has the
// checksum that the head says. What is damaged or missing on a column of this server is put right.
// Thread rule: one reactor. A read ends once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "stripe/names.h"

namespace sp::serve {

struct Context;

class ColumnReader {
 public:
  struct Blocks {
    Buffer data;                 // one block for each that was asked for, in their order
    std::vector<uint64_t> crcs;  // likewise
    // More than two columns lack their row, and none of these is away: `data` says nothing of them.
    // So it is, too, with a stripe that nobody needs any more.
    stripe::BlockSet lost;
    bool computed = false;  // some of them
  };
  // An Error is always Code::transient: a disk that may have what is needed does not answer, or the
  // map is behind.
  using Done = std::function<void(Result<Blocks>)>;

  explicit ColumnReader(Context& context);

  // `blocks`: ascending, at least one and at most limits::io_blocks_max.
  void read(map::Column column, const stripe::Stripe& stripe, std::vector<uint16_t> blocks,
            Done done);
};

}  // namespace sp::serve

// ColumnReader: blocks of one column of a stripe (stripe/names.h), wherever they can be had: from
// the column's disk, else computed from any k others of their rows. One for each server.
//
// Each block that enters a computation was verified, and each block of data that leaves one has the
// checksum that the head says. What is damaged or missing on a column of this server is put right.
// Thread rule: one reactor. A read ends once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "cluster/stripe/head.h"
#include "platform/base/buffer.h"
#include "platform/base/result.h"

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

  // The same for those who mend and make columns: nothing is put right.
  struct Wish {
    map::Column column;
    stripe::Stripe stripe;
    bool head = false;  // of a column of parity: not its rows
    std::vector<uint16_t> blocks;
    // A head that both columns of parity lack is made of what the columns of data say that they
    // have. It is believed when that is `all` blocks. Else it serves only for blocks of which their
    // own column still knows the checksum.
    uint16_t shift = 0, all = 0;
    DiskId damaged_on = 0;   // it is not asked for these blocks
    bool from_data = false;  // alone: no column of parity is asked for anything
  };
  void read(Wish wish, Done done);

  size_t reads_open() const { return reads_open_; }

 private:
  class Read;
  using HeadKey = std::pair<GroupId, Version>;
  void begin(Wish wish, bool mends, Done done);
  std::shared_ptr<const stripe::Head> known_head(HeadKey key);
  void remember(HeadKey key, std::shared_ptr<const stripe::Head> head);

  Context& context_;
  // When the newer ones are many they become the older ones; what is used is among the newer.
  std::map<HeadKey, std::shared_ptr<const stripe::Head>> heads_, older_heads_;
  size_t reads_open_ = 0;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::serve

// Coded: blocks that a note names (stripe/note.h), out of bare disks: from their column, on
// whichever disk it is, else computed from k other columns. No map is asked: a block belongs to a
// stripe when it has the stripe's number. What is computed has the checksum that the head says.
//
// Thread rule: one reactor. One read at a time; `done` may run inside the call.
#pragma once
#include <map>
#include <memory>
#include <optional>

#include "cluster/stripe/head.h"
#include "rescue/extract/held.h"

namespace sp::bare {

class Coded {
 public:
  struct Place {  // of one object in one stripe
    stripe::Stripe stripe;
    uint32_t k = 0, position = 0;
  };
  // `held` outlives it, and it outlives its reads.
  explicit Coded(Held& held) : held_(held) {}

  // False: not all of them are to be had in one go; of one block: it is lost.
  void read(const Place& place, uint16_t first, uint16_t count, MutableBytes into,
            Callback<void(bool)> done);
  void forget_heads() { heads_.clear(); }

 private:
  struct KnownHead {
    std::optional<stripe::Head> head;
    std::vector<Buffer> blocks;  // empty ones: neither column of parity has it whole
  };
  struct Run {
    uint16_t first = 0, count = 0;
  };

  void read_head(uint32_t column);
  void begin_rows();
  void next_column();
  void next_run();
  bool compute();

  Held& held_;
  std::map<stripe::Stripe, KnownHead> heads_;

  // The read at hand.
  Place place_;
  Run wanted_;
  MutableBytes into_;
  Callback<void(bool)> done_;
  KnownHead* head_ = nullptr;
  uint32_t row_ = 0;             // of its first block
  std::vector<Buffer> columns_;  // these rows of each, by position; empty: not known
  std::vector<Run> runs_;        // of the last of them: still to be read, the next one last
  size_t filled_bytes_ = 0;      // of it
};

}  // namespace sp::bare

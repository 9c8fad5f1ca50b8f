// Holds what a column of parity has of one stripe against the columns of data: its head against
// their lists of blocks and checksums, its rows against parity that is computed again. Thread rule:
// one reactor; it ends once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <string>

#include "storage/upkeep/needs.h"

namespace sp::upkeep {

struct Checked {
  enum class Outcome : uint8_t {
    right,
    wrong,
    lacking,  // a column has less than the notes say
    unknown,  // a column is away, lost or damaged, or the stripe is not needed any more
  };
  Outcome outcome = Outcome::unknown;
  std::string what;  // is wrong or lacking, for people
};
// `mends`: rows that are wrong under a head that is right are written anew.
void check_stripe(Context& context, const Seat& seat, const stripe::Stripe& stripe,
                  const Need& need, bool mends, std::function<void(const Checked&)> done);

}  // namespace sp::upkeep

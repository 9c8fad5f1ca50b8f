// Makes what a column lacks of one stripe that a note names: from the disk that has the column,
// else from k others (serve/column_reader.h). Rows that nobody can compute go in as lost blocks.
// Thread rule: one reactor; it ends once, in a later turn, unless the server ends first.
#pragma once
#include <functional>
#include <string>

#include "storage/upkeep/needs.h"

namespace sp::upkeep {

// By what the notes say alone. False, too, where only the head can tell.
bool is_surely_whole(const Seat& seat, const stripe::Stripe& stripe, const Need& need);

struct Made {
  enum class Outcome : uint8_t {
    whole,
    unneeded,  // by now
    lost,      // it cannot be made, and no disk is away that could help
    later,
    no_space,
  };
  Outcome outcome = Outcome::later;
  uint64_t bytes = 0;  // that were put
  std::string why;     // of the last two, for people
};
void make_column(Context& context, const Seat& seat, const stripe::Stripe& stripe, const Need& need,
                 std::function<void(const Made&)> done);

}  // namespace sp::upkeep

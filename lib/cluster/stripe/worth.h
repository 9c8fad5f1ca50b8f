// What is to be done about one unit (stripe/names.h). Pure.
#pragma once
#include <vector>

#include "cluster/stripe/names.h"

namespace sp::stripe {

struct Survey {
  struct Member {
    uint32_t quiet = 0;  // blocks that are plain, and have not changed for long
    uint32_t coded = 0;  // that count
  };
  std::vector<Member> members;  // k of them
  std::bitset<shelves> used;
  uint32_t stored = 0;  // blocks of data in the stripes on these
  bool stuck = false;   // some of them cannot be read
};

enum class Worth : uint8_t {
  nothing,
  plain,  // a further stripe, of what is quiet: it saves a tenth of its raw space
  all,    // one stripe in the place of all: a third of them is waste, or three shelves are used
  thaw,   // as that, but it would save too little, or no shelf is free: back to copies
};

constexpr bool is_wasteful(uint32_t stored, uint32_t counts) {
  return counts < stored && 3 * (stored - counts) >= stored;
}

// `anything`: each stripe is taken to save enough.
Worth worth(const Survey& survey, bool anything = false);
// One that is not used. Another one with each turn: columns may still hold what was on one.
uint8_t free_shelf(const Survey& survey, uint64_t turn);

}  // namespace sp::stripe

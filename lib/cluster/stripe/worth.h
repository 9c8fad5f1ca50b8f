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
  uint32_t stored = 0;       // blocks of data in the stripes on these
  bool stuck = false;        // some of them cannot be read
  uint8_t fill_percent = 0;  // of a disk that holds some of them
};

enum class Worth : uint8_t {
  nothing,
  plain,  // a further stripe, of what is quiet: it saves a tenth of its raw space
  all,    // one stripe in the place of all: they are wasteful, or three shelves are used
  thaw,   // as that, but it would save too little, or no shelf is free: back to copies
};

// A stripe is made anew when one in so many of its blocks is waste. That is a third, until a disk
// is as full as sp-status warns of. From there on, space is worth more and more rewriting.
uint32_t waste_one_in(uint32_t fill_percent);
// `counts`: the blocks that are no waste.
bool is_wasteful(uint32_t stored, uint32_t counts, uint32_t fill_percent);
// For wire::Proposal, of what is wasteful: 0 if it is so on any disk.
uint8_t minor_waste_percent(uint32_t stored, uint32_t counts);

// `anything`: each stripe is taken to save enough.
Worth worth(const Survey& survey, bool anything = false);
// One that is not used. Another one with each turn: columns may still hold what was on one.
uint8_t free_shelf(const Survey& survey, uint64_t turn);

}  // namespace sp::stripe

// The faults that may leave a copy with wrong or missing blocks, which only another copy can
// repair.
#pragma once
#include <algorithm>

#include "sim/knobs.h"

namespace sp::sim {

inline constexpr Knob damage_knobs[] = {Knob::w_spoil, Knob::w_swap,  Knob::w_wipe,
                                        Knob::w_die,   Knob::w_wrong, Knob::w_lie,
                                        Knob::w_super, Knob::w_rot,   Knob::w_journal};

inline bool damages_copies(const Knobs& knobs) {
  return std::ranges::any_of(damage_knobs, [&knobs](Knob knob) { return knobs[knob] != 0; });
}

}  // namespace sp::sim

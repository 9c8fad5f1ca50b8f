// The free space for moves from other members. A new move must fit beside what all others have yet
// to copy, whichever member they come from. The destination keeps these amounts in its memory, and
// each source repeats them while it has moves. Thread rule: the reactor's.
#pragma once
#include "mgmt/system/machine.h"

namespace sp::mgmt {

// At the source.
BytesByMove bytes_under_way(Core& core, ClusterId to);
void add_space_wanted(CheckStep& step, const BytesToMove& bytes);

// At the destination, for a step with `bytes`. Fails if the move does not fit.
Task<Status> reserve_space(Core& core, const CheckStep& step);

}  // namespace sp::mgmt

// The free space for moves from other members. A new move must fit beside what all others have yet
// to copy, whichever member they come from. The destination keeps these amounts in its memory, and
// each source repeats them while it has moves. Thread rule: the reactor's.
#pragma once
#include <functional>

#include "mgmt/system/machine.h"
#include "mgmt/system/peers.h"

namespace sp::api {

// At the source.
std::map<map::MoveId, BytesByTemplate> bytes_under_way(const Core& core, ClusterId to);
void put_space_wanted(Json& json, const BytesToMove& bytes);  // into the open object of the step

// At the destination. Runs `then` if the move fits. Otherwise the step fails.
void reserve_space(const PeerStep& step, const std::function<void()>& then);

}  // namespace sp::api

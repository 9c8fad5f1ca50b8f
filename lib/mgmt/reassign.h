// Reassign: how a request changes who has volumes attached.
//
// A careful one is one command (map::Reassign): it refuses a second writer, and what is open is
// detached when it is closed. Any other one adds writers, and detaches now or not at all, in two
// steps. The clients that are to lose a device are offered to give it up. When one of them
// declines, the request fails with `busy` and attaches nothing. Else all of it is agreed; a client
// that has not answered, as it does not run, detaches when it can.
#pragma once
#include <functional>

#include "mgmt/calls.h"

namespace sp::api {

// The checks with which reassign() begins. True: the request has failed.
bool refuse_wish(Context& context, const map::ReassignBeside& wish);

// Runs `then` when the change is agreed and in force on all servers; else fails the request.
void reassign(const ContextPtr& context, const map::ReassignBeside& wish,
              std::function<void()> then);

bool has_moved_away(const map::Map& map, const map::ReassignBeside& wish);
// If a volume has left in the middle of a driver's request with MultiCluster/: answers tryAgain,
// and returns true. Drivers give up at timeout, and such a request may be made twice.
bool refuse_moved(Context& context, const map::ReassignBeside& wish);

}  // namespace sp::api

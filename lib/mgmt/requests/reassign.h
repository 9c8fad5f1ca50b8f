// Reassign: how a request changes who has volumes attached.
//
// A careful one is one command (map::Reassign): it refuses a second writer, and what is open is
// detached when it is closed. Any other one adds writers, and detaches now or not at all, in two
// steps. The clients that are to lose a device are offered to give it up. When one of them
// declines, the request fails with `busy` and attaches nothing. Else all of it is agreed; a client
// that has not answered, as it does not run, detaches when it can.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

struct ReassignPlan {
  map::ReassignBeside wish{};
  io::Duration timeout = limits::api_wait_max;  // for the clients
};
// Reads the request of VolumesReassign or VolumesReassignWait, and finds its volumes.
Result<ReassignPlan> read_reassign_call(Context& context, const CallInfo& call);
// Fails if such a request would be refused before it is proposed.
Status check_reassign_call(Context& context, const CallInfo& call);
Error no_such_client();  // for drivers, which compare the whole text

// The checks with which reassign() begins.
Status check_wish(Context& context, const map::ReassignBeside& wish);
// Succeeds when the change is agreed and in force on all servers.
Task<Status> reassign(Context& context, map::ReassignBeside wish);

bool has_moved_away(const map::Map& map, const map::ReassignBeside& wish);
// Code::transient if a volume has left in the middle of a driver's request with MultiCluster/.
// Drivers give up at timeout, and such a request may be made twice.
Status check_not_moved(Context& context, const map::ReassignBeside& wish);

}  // namespace sp::mgmt

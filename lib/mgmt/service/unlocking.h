// Unlocking: how root on a management node ends the locks of snapshots (map/lock.h). It registers
// with the node's beacon in the place of the management service, so no token can do the same.
// Thread rule: one reactor.
#pragma once
#include <string>
#include <vector>

#include "cluster/member/member.h"
#include "platform/base/task.h"

namespace sp::mgmt {

// `names`: of snapshots, or "~GLOBALID". Yields how many of them were locked. Nothing is changed if
// one does not exist. Code::unreachable: the beacon has given no lease in time.
Task<Result<size_t>> unlock_snapshots(io::Host& host, member::Member& member,
                                      std::vector<std::string> names);

}  // namespace sp::mgmt

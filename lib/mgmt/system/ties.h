// The *ties* of a member are the other members that it has a move or an export with, or whose
// clients use its volumes. A member may leave the system only while no tie involves it.
// Thread rule: the reactor's.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "mgmt/calls.h"

namespace sp::api {

using Ties = std::set<ClusterId>;
using TiesOfPeers = std::map<ClusterId, Result<Ties>>;

// Asks each other active member now. The request fails instead if too many wait already.
void ask_for_ties(const ContextPtr& context, const std::function<void(TiesOfPeers)>& done);

// Code::refused names a tie. A tie that begins after the answers loses no data, but is fenced.
Status check_no_ties(const map::Map& map, const TiesOfPeers& peers, ClusterId leaver);

}  // namespace sp::api

// What a beacon accepts from the beacon of another node, by that node's roles. Root on a confined
// node (map/node_roles.h) may run any program as its beacon, so no check there counts. Pure.
#pragma once
#include "cluster/map/command.h"
#include "cluster/wire/message.h"
#include "consensus/raft/message.h"

namespace sp::beacon {

// For a command that the beacon of `origin` has sent to the leader. Code::not_authorised.
Status check_origin(const map::Map& map, NodeId origin, const map::Command& command);

// A host that is no node reports on its own attachments, and replaces its own key.
bool host_may_propose(const map::Map& map, NodeId host, const map::Command& command);

// A confined beacon asks and answers. It never speaks as a leader or as a candidate.
bool confined_may_send(const wire::Message& message);
bool confined_may_send(const raft::Message& message, raft::Term own_term,
                       raft::Index own_last_index);

}  // namespace sp::beacon

// What other calls need of the calls about attachments.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// requested, ready, detaching, or gone with its client.
std::string_view attachment_state(const map::Map& map, const map::Attachment& row);

// Fails a VolumesReassign or VolumesReassignWait that would be refused before it is proposed.
bool refuse_reassign_call(Context& context, const Call& call);

}  // namespace sp::api

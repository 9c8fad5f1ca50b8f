// What other calls need of the calls about attachments.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// requested, ready, detaching, or gone with its client.
std::string_view attachment_state(const map::Map& map, const map::Attachment& row);

// Fails the request if this list of a VolumesReassign is malformed, or forbidden to the caller.
bool refuse_reassign_items(Context& context, const Value& list);

}  // namespace sp::api

// The state of an attachment, as the API names it.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// requested, ready, detaching, or gone with its client.
std::string_view attachment_state(const map::Map& map, const map::Attachment& row);

}  // namespace sp::api

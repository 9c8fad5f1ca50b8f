// What other calls need of the calls about attachments.
#pragma once
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// requested, ready, detaching, or gone with its client.
std::string_view attachment_state(const map::Map& map, const map::Attachment& row);

}  // namespace sp::mgmt

// What `sp-attach --list` prints: the attachments, and for those of this node the way in which
// their devices are made, which only this host knows.
#pragma once
#include "tools/cli/remote.h"

namespace sp::cli {

int list_attachments(Remote& remote);

}  // namespace sp::cli

// What `sp-attach --list` prints: the attachments, and for those of this node the way in which
// their devices are made, which only this host knows.
#pragma once
#include "tools/cli/remote.h"

int list_attachments(sp::cli::Remote& remote);

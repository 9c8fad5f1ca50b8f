// sp-node list. The command adds the versions of the services to the list of the nodes.
#pragma once
#include "tools/cli/remote.h"

namespace sp::cli {

int list_nodes(Remote& remote, const std::string& only);  // returns the exit code

}  // namespace sp::cli

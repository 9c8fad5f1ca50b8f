// `sp-setup-plan prove`: reads the cluster and the results so far, and prints what proof.h makes of
// them. Thread rule: the command's own thread.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::cli {
class Remote;
}

namespace sp::setup {

// Code::refused: a node would stop while other volumes are attached. Code::failed, after the
// report was printed: a part has failed.
Status print_proof(cli::Remote& remote, const std::string& part, const std::string& folder);

}  // namespace sp::setup

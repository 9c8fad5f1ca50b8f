// Whether the drivers of clouds, which know no TLS, can use a token. Blocking; for a command.
#pragma once
#include <string>

#include "tools/cli/config.h"

namespace sp::compat {

// Asks each management service at most once, by TLS where the cluster has it. Code::not_authorised
// says what to do. Code::unreachable: no service could tell.
Status check_plain_http(const cli::Config& config, const std::string& token);

}  // namespace sp::compat

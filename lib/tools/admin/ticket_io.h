// How sp-node and sp-host create, print and read tickets.
#pragma once
#include <chrono>
#include <string>

#include "tools/admin/ticket.h"
#include "tools/cli/remote.h"

namespace sp::cli {

// Creates a temporary key, and posts its public half to `call`. `json` is an open object with the
// other arguments of the call.
Status print_new_ticket(Remote& remote, const std::string& call, api::Json& json,
                        std::chrono::milliseconds valid_for);

Result<Ticket> read_ticket(const std::string& file);  // "-": standard input

}  // namespace sp::cli

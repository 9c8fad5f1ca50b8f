// Acknowledged warnings (api/acknowledged.h) for sp-status.
#pragma once
#include <chrono>
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

// Prints the outcome, and returns the exit code. `length`: negative for the usual one.
int acknowledge(Remote& remote, const std::string& code, std::chrono::milliseconds length);

// Whether this answer of SpStatus leaves nothing to wait for: all its warnings are acknowledged, or
// are of templates that an administrator has set to take writes with one copy.
bool is_settled(const api::Value& status);

}  // namespace sp::cli

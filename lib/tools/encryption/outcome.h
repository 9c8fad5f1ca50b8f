// How the verbs of sp-encrypt wait for the servers, and say what they have done. Blocks.
#pragma once
#include <functional>
#include <string>

#include "tools/cli/remote.h"

namespace sp::encryption {

// Prints the line; with --json, as the member "result".
void say(const cli::Remote& remote, const std::string& line);

enum class Awaited { keys, conversion };
// Until `is_left` holds for no disk of SpEncryption. Fails when those that are left cannot go on.
Status await_disks(cli::Remote& remote, Awaited what,
                   const std::function<bool(const api::Value& disk)>& is_left);

}  // namespace sp::encryption

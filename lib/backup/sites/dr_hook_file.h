// What the file of a hook of sp-dr(8) tells without being run. Any thread.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::sites {

// Code::not_found: it is surely not there. Code::invalid: no user can run it. A file that this user
// may not look at passes.
Status check_hook_file(const std::string& path);
// For the hook `vm`. Code::invalid: the file lacks the words "sp-dr-hook: 2" in its first 4 KiB, so
// it may not know `ready` and exit code 90. A file that cannot be read passes.
Status check_hook_interface(const std::string& path);
// How many calls may overlap: N if it has the words "sp-dr-at-once: N" there, and otherwise 1.
size_t at_once_of_hook(const std::string& path);

}  // namespace sp::sites

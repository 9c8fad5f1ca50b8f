// The space of a file system, for a service that must not wait for it: the file system may hang.
// Thread rule: the reactor of the host, which outlives the function.
#pragma once
#include <functional>
#include <string>

#include "cluster/wire/member_messages.h"
#include "platform/os/os_linux.h"

namespace sp::cli {

// The function returns the last result, and measures again on another thread every few seconds.
std::function<wire::FileSystemSpace()> watch_space(io::RealHost& host, std::string path);

}  // namespace sp::cli

// Runs a program such as mkfs or mount. Thread rule: any thread, which it blocks.
#pragma once
#include "platform/os/program_linux.h"

namespace sp::csi {

// An error has the output of the program. `input` becomes its standard input.
Status run_tool(std::vector<std::string> words, int input = os::Program::null_device);

}  // namespace sp::csi

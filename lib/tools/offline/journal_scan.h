// What 'sp-disk-scan --journals' does. It blocks, and writes nothing.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "tools/cli/output.h"

namespace sp {

// Prints whose journal each of these is, also while a server uses it. Without `paths`, it looks at
// all block devices of this host. The error is that of the first path that is no journal.
Status list_journals(std::vector<std::string> paths, const cli::OutputOptions& output);

}  // namespace sp

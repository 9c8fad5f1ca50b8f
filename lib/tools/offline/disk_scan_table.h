// What sp-disk-scan prints.
#pragma once
#include <string>
#include <vector>

#include "rescue/rebuild/look.h"
#include "tools/cli/output.h"

namespace sp {

void print_disks(const std::vector<rescue::Seen>& seen, const cli::OutputOptions& output);
// The exit code, after errors of places that hold no disk were printed.
int scan_outcome(const std::vector<rescue::Seen>& seen, const std::string& program);
// The sp.toml that the newest state of these disks tells of.
Result<std::string> toml_of(std::vector<rescue::Seen> seen);

}  // namespace sp

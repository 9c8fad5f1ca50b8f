// Whether a control group limits the CPU time of this process, as in a container or with CPUQuota=
// of systemd. Polling would then use up the time that requests need. Any thread. It blocks.
#pragma once
#include <string>

namespace sp::io {

// `root` is the folder that has proc and sys. What cannot be read counts as no limit.
bool has_cpu_quota(const std::string& root = "");

}  // namespace sp::io

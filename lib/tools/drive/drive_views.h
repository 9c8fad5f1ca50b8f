// What the verbs of sp-drive print. Pure.
#pragma once
#include <string>
#include <vector>

#include "health/advice_linux.h"
#include "health/drive.h"
#include "tools/cli/output.h"

namespace sp::cli {

std::string drives_listed(const health::Sheet& sheet, int64_t now_ms, const OutputOptions& output);
// `name`: a serial number, or a device with or without "/dev/". Else Code::not_found.
Result<std::string> drive_shown(const health::Sheet& sheet, const std::string& name, int64_t now_ms,
                                const OutputOptions& output);
std::string advice_listed(const std::vector<health::Advice>& advice, const OutputOptions& output);

}  // namespace sp::cli

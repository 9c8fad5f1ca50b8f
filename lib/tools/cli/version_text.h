// What --version prints. Scripts get "PROGRAM RELEASE" and nothing else. A terminal also gets the
// build. That is read from share/sp/build beside the programs, so a commit recompiles nothing.
#pragma once
#include <string>

namespace sp::cli {

std::string version_text(const std::string& program);

}  // namespace sp::cli

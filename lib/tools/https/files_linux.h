// Small files that sp-cert and sp-api-proxy keep up to date. Thread rule: one writer. It blocks.
#pragma once
#include <string>

#include "platform/base/result.h"
#include "tools/cli/text_file.h"

namespace sp::https {

// Atomic and durable. A file that has this content already is left alone.
Status update_file(const std::string& path, const std::string& text, cli::Secrecy secrecy);

}  // namespace sp::https

// Finds the token in a file that a person has written (sp-token(8), "Token files"). Pure.
#pragma once
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::cli {

// Code::invalid names the line and its fault, and quotes no secret.
Result<std::string> parse_token_file(std::string_view text);

}  // namespace sp::cli

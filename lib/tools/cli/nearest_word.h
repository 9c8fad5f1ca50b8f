// Nearest word: what somebody who has mistyped a verb, an option or a key has probably meant.
#pragma once
#include <string>
#include <string_view>
#include <vector>

namespace sp::cli {

// " (did you mean 'create'?)" when a known word is a few slips away from `wrong`, or is the only
// one that begins with it; else empty.
std::string did_you_mean(std::string_view wrong, const std::vector<std::string>& known);

}  // namespace sp::cli

// The API begins the fault of a request with the name of a member. A person has typed an option.
// Pure.
#pragma once
#include <string>
#include <string_view>

namespace sp::cli {

// "afterSeconds must be ...; moveRate: ..." becomes "--after must be ...; --move-rate: ...". All
// other text stays as it is.
std::string with_option_names(std::string_view faults);

}  // namespace sp::cli

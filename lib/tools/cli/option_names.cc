#include "tools/cli/option_names.h"

#include <fmt/format.h>

namespace sp::cli {

namespace {

// The members that have another name than their option, and that only the cluster checks.
struct OptionOfMember {
  std::string_view member, option;
  std::string_view unit{};  // of the member, where the option takes others too
};
constexpr OptionOfMember options_of_members[] = {
    {"addDisks", "DISK"},
    {"afterMs", "--erasure-after"},
    {"afterSeconds", "--after", " seconds"},
    {"burstBw", "--burst-bandwidth"},
    {"burstIops", "--burst-iops"},
    {"burstSeconds", "--burst-time"},
    {"deleteAfter", "--delete-after", " seconds"},
    {"duration", "--for", " seconds"},
    {"erasure: afterMs", "--erasure-after"},
    {"erasure: rate", "--erasure-rate"},
    {"expiresIn", "--expires", " seconds"},
    {"grace", "--grace", " seconds"},
    {"limitsFor", "--for", " seconds"},
    {"maxBytes", "--max-size", " bytes"},
    {"minCopies", "--min-copies"},
    {"moveRate", "--move-rate", " bytes a second"},
    {"placeAll", "--place-all"},
    {"placeHead", "--place-head"},
    {"placeTail", "--place-tail"},
    {"rate", "--erasure-rate"},
    {"rmDisks", "DISK"},
    {"seconds", "--for", " seconds"},
    {"sizeAdd", "SIZE", " bytes"},
    {"validSeconds", "--for", " seconds"},
};

std::string with_option_name(std::string_view fault) {
  for (const OptionOfMember& row : options_of_members) {
    if (!fault.starts_with(row.member)) continue;
    const std::string_view rest = fault.substr(row.member.size());
    if (!rest.starts_with(' ') && !rest.starts_with(": ")) continue;
    const bool is_range = rest.starts_with(" must be a whole number");
    return fmt::format("{}{}{}", row.option, rest, is_range ? row.unit : "");
  }
  return std::string(fault);
}

}  // namespace

std::string with_option_names(std::string_view faults) {
  std::string named;
  for (size_t end = 0; (end = faults.find("; ")) != std::string_view::npos;) {
    named += with_option_name(faults.substr(0, end)) + "; ";
    faults.remove_prefix(end + 2);
  }
  return named + with_option_name(faults);
}

}  // namespace sp::cli

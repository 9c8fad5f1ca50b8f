// Sizes and speeds as data sheets and spreadsheets give them. Unlike in platform/base/units.h, TB
// is a power of 1000 here, as on the label of a drive. Pure. Every error is Code::invalid, quotes
// the value and says how to write it.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::plan {

// "3.84TB", "3,84 TB", "4TiB", or bytes. `unit`: of a number that has none. "4T" and "1,920GB" can
// be read in two ways, and are refused.
Result<uint64_t> parse_bytes(std::string_view text, std::string_view unit = "");
bool is_unit_of_bytes(std::string_view word);

// "500MB/s", "1GiB/s" or "25Gbit/s", in bytes per second. "/s" may be left out.
Result<uint64_t> parse_speed(std::string_view text);

std::string_view trimmed(std::string_view text);  // also of no-break spaces

}  // namespace sp::plan

// Period: a day or a month in UTC, as whole minutes since 1970. Plain values.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::usage {

constexpr int64_t minutes_a_day = 1440, ms_a_minute = 60'000;

struct Period {
  int64_t begin = 0;  // a midnight
  int64_t end = 0;    // the first minute behind it
  int64_t minutes() const { return end - begin; }
};

// "2026-12-24", "today" or "yesterday"; "2026-12", "this" or "last". A period that runs ends with
// the last whole minute. Code::invalid for other texts, and for what has not begun.
Result<Period> parse_day(std::string_view text, int64_t now_seconds);
Result<Period> parse_month(std::string_view text, int64_t now_seconds);

std::string minute_text(int64_t minute);  // "2026-12-24T00:00:00Z"

}  // namespace sp::usage

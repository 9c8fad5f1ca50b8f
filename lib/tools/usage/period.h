// Period: a span of whole minutes, counted since 1970 in UTC. Plain values.
#pragma once
#include <cstdint>
#include <string>

#include "platform/base/result.h"

namespace sp::usage {

constexpr int64_t minutes_a_day = 1440, ms_a_minute = 60'000;

struct Period {
  int64_t begin = 0;
  int64_t end = 0;  // the first minute after it
  int64_t minutes() const { return end - begin; }
};

// What people have typed. If all are empty, they mean this month.
struct PeriodWords {
  std::string day{};         // "2026-12-24", "today" or "yesterday"
  std::string month{};       // "2026-12", "this" or "last"
  std::string from{}, to{};  // as for audit::parse_moment(); an empty `to` is now
};
// Times are rounded down to minutes. A period that runs ends with the last whole minute.
// Code::invalid for other texts, and for what has not begun.
Result<Period> parse_period(const PeriodWords& words, int64_t now_seconds);

std::string minute_text(int64_t minute);  // "2026-12-24T00:00:00Z"

}  // namespace sp::usage

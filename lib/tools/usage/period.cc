#include "tools/usage/period.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "audit/moment.h"
#include "platform/base/units.h"

namespace sp::usage {

namespace {

using Date = std::chrono::year_month_day;

constexpr int64_t visible_after_seconds = 5;  // a sample, for those who ask
constexpr int64_t period_days_max = 3660;     // a report asks the database about each day

Date date_of(int64_t minute) {
  return std::chrono::sys_days(std::chrono::days(minute / minutes_a_day));
}

int64_t midnight_of(Date date) {
  return std::chrono::sys_days(date).time_since_epoch().count() * minutes_a_day;
}

std::optional<Date> read_date(std::string_view text) {
  if (text.size() != 10 || text[4] != '-' || text[7] != '-') return {};
  const auto year = parse_number(text.substr(0, 4), 9999);
  const auto month = parse_number(text.substr(5, 2), 12), day = parse_number(text.substr(8), 31);
  if (!year.ok() || !month.ok() || !day.ok() || *year <= 1970) return {};
  const Date date = std::chrono::year(static_cast<int>(*year)) / static_cast<int>(*month) /
                    static_cast<int>(*day);
  return date.ok() ? std::optional(date) : std::nullopt;
}

Result<Period> so_far(std::string_view text, int64_t begin, int64_t end, int64_t now_seconds) {
  const Period period{begin, std::min(end, (now_seconds - visible_after_seconds) / 60)};
  if (period.minutes() > 0) return period;
  return Error(Code::invalid, fmt::format("no minute of '{}' is over yet: it is {}", text,
                                          minute_text(now_seconds / 60)));
}

Result<Period> parse_day(std::string_view text, int64_t now_seconds) {
  const auto date = text == "today"       ? date_of(now_seconds / 60)
                    : text == "yesterday" ? date_of(now_seconds / 60 - minutes_a_day)
                                          : read_date(text);
  if (!date)
    return Error(Code::invalid,
                 fmt::format("'{}' is no day: write 2026-12-24, today or yesterday", text));
  return so_far(text, midnight_of(*date), midnight_of(*date) + minutes_a_day, now_seconds);
}

Result<Period> parse_month(std::string_view text, int64_t now_seconds) {
  const Date today = date_of(now_seconds / 60), first = today.year() / today.month() / 1;
  const std::chrono::months month(1);
  const auto date = text == "this"   ? first
                    : text == "last" ? first - month
                                     : read_date(std::string(text) + "-01");
  if (!date)
    return Error(Code::invalid, fmt::format("'{}' is no month: write 2026-12, this or last", text));
  return so_far(text, midnight_of(*date), midnight_of(*date + month), now_seconds);
}

Result<Period> parse_span(const std::string& from, const std::string& to, int64_t now_seconds) {
  if (from.empty()) return Error(Code::invalid, "the period has no start: give 'from' with 'to'");
  const int64_t now_ms = now_seconds * 1000;
  SP_TRY(const int64_t from_ms, audit::parse_moment(from, now_ms));
  SP_TRY(const int64_t to_ms,
         to.empty() ? Result<int64_t>(INT64_MAX) : audit::parse_moment(to, now_ms));
  const int64_t begin = from_ms / ms_a_minute, end = to_ms / ms_a_minute;
  if (end <= begin)
    return Error(Code::invalid,
                 fmt::format("the period must end at least a minute after its start, {}; a date "
                             "alone means the start of that day",
                             minute_text(begin)));
  if (now_seconds / 60 - begin > period_days_max * minutes_a_day)
    return Error(Code::invalid, fmt::format("'{}' is more than {} days ago: give a later start",
                                            from, period_days_max));
  return so_far(from, begin, end, now_seconds);
}

}  // namespace

Result<Period> parse_period(const PeriodWords& words, int64_t now_seconds) {
  const bool is_span = !words.from.empty() || !words.to.empty();
  if (is_span ? !words.day.empty() || !words.month.empty()
              : !words.day.empty() && !words.month.empty())
    return Error(Code::invalid, "give one period: a day, a month, or 'from' and 'to'");
  if (is_span) return parse_span(words.from, words.to, now_seconds);
  if (!words.day.empty()) return parse_day(words.day, now_seconds);
  return parse_month(words.month.empty() ? "this" : words.month, now_seconds);
}

std::string minute_text(int64_t minute) {
  const Date date = date_of(minute);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:00Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     minute % minutes_a_day / 60, minute % 60);
}

}  // namespace sp::usage

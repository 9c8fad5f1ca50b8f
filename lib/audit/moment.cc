#include "audit/moment.h"

#include <algorithm>
#include <chrono>

#include "platform/base/units.h"

namespace sp::audit {

namespace {

struct MomentScanner {
  std::string_view rest;
  bool has_failed = false;

  bool skip(std::string_view any_of) {
    if (rest.empty() || any_of.find(rest.front()) == any_of.npos) return false;
    rest.remove_prefix(1);
    return true;
  }
  int64_t digits(size_t count, uint64_t max, std::string_view after = "") {
    if (!after.empty() && !skip(after)) has_failed = true;
    const auto value = parse_number(rest.substr(0, count), max);
    if (!value.ok() || rest.size() < count) has_failed = true;
    if (has_failed) return 0;
    rest.remove_prefix(count);
    return static_cast<int64_t>(*value);
  }
  int64_t hours_and_minutes_ms() {
    const int64_t hours = digits(2, 23);
    return (hours * 60 + digits(2, 59, ":")) * 60'000;
  }
  int64_t time_of_day_ms() {
    int64_t ms = hours_and_minutes_ms();
    if (!skip(":")) return ms;
    ms += digits(2, 59) * 1000;
    if (!skip(".,")) return ms;
    for (int64_t weight = 100; !has_failed && rest.find_first_of("0123456789") == 0; weight /= 10)
      ms += digits(1, 9) * weight;
    return ms;
  }
  int64_t zone_ms() {
    if (skip("+")) return hours_and_minutes_ms();
    if (skip("-")) return -hours_and_minutes_ms();
    skip("Zz");
    return 0;
  }
};

}  // namespace

Result<int64_t> parse_moment(std::string_view text, int64_t now_ms) {
  namespace chrono = std::chrono;
  constexpr chrono::milliseconds one_ms(1);
  if (const auto ago = parse_duration(text); ago.ok())
    return std::max<int64_t>(now_ms - *ago / one_ms, 0);
  MomentScanner in{text};
  const chrono::year year(static_cast<int>(in.digits(4, 9999)));
  const chrono::month month(static_cast<unsigned>(in.digits(2, 12, "-")));
  const chrono::day day(static_cast<unsigned>(in.digits(2, 31, "-")));
  int64_t ms = 0;
  if (in.skip("Tt ")) {
    ms = in.time_of_day_ms();
    ms -= in.zone_ms();
  }
  const chrono::year_month_day date(year, month, day);
  if (in.has_failed || !in.rest.empty() || !date.ok())
    return Error(Code::invalid, "'" + std::string(text) +
                                    "' is no time; write 2h for two hours ago, 2026-03-01, or "
                                    "2026-03-01T14:30 (UTC)");
  return std::max<int64_t>(chrono::sys_days(date).time_since_epoch() / one_ms + ms, 0);
}

}  // namespace sp::audit

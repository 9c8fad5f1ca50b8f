#include "backup/volumecare/retention.h"

#include <algorithm>
#include <set>

#include "backup/volumecare/times.h"
#include "platform/base/planted.h"

namespace sp::care {

std::string_view why_text(Why why) {
  switch (why) {
    case Why::none: return "";
    case Why::held: return "held";
    case Why::newest: return "newest";
    case Why::newest_whole: return "newest whole";
    case Why::last: return "last";
    case Why::hourly: return "hourly";
    case Why::daily: return "daily";
    case Why::weekly: return "weekly";
    case Why::monthly: return "monthly";
    case Why::yearly: return "yearly";
    case Why::oldest: return "oldest";
    case Why::base: return "base";
    case Why::attached: return "attached";
    case Why::moving: return "moving";
    case Why::dated: return "dated";
    case Why::fetched: return "fetched";
    case Why::delay: return "delete delay";
    case Why::no_policy: return "no policy";
    case Why::newest_intact: return "newest intact";
    case Why::locked: return "locked";
  }
  SP_UNREACHABLE();
}

std::vector<Why> retain(std::span<const Candidate> points, const Rules& rules) {
  std::vector<Why> whys(points.size(), Why::none);
  const auto keep = [&](size_t index, Why why) {
    if (whys[index] == Why::none) whys[index] = why;
  };
  if (!points.empty()) keep(0, Why::newest);
  std::vector<size_t> whole;
  for (size_t i = 0; i < points.size(); ++i)
    if (points[i].whole || SP_PLANTED_BUG(care_counts_broken_points)) whole.push_back(i);
  if (whole.empty()) return whys;
  keep(whole.front(), Why::newest_whole);
  for (size_t i = 0; i < std::min<size_t>(rules.last, whole.size()); ++i) keep(whole[i], Why::last);
  bool lacking = false;
  for (size_t rule = 0; rule < rules.periods.size(); ++rule) {
    const auto period = static_cast<Period>(rule);
    const auto why = static_cast<Why>(static_cast<size_t>(Why::hourly) + rule);
    std::set<int64_t> seen;
    for (const size_t i : whole) {
      if (seen.size() == rules.periods[rule]) break;
      if (SP_PLANTED_BUG(care_counts_hours_back) && period == Period::hour &&
          points[0].time_s - points[i].time_s > int64_t{3600} * rules.periods[rule])
        break;
      if (seen.insert(period_start(period, points[i].time_s)).second) keep(i, why);
    }
    lacking = lacking || seen.size() < rules.periods[rule];
  }
  if (lacking) keep(whole.back(), Why::oldest);
  const auto intact = std::ranges::find_if(whole, [&](size_t i) { return points[i].is_intact; });
  if (intact != whole.end()) keep(*intact, Why::newest_intact);
  return whys;
}

std::vector<int64_t> times_kept(const Rules& rules, int64_t every_s, int64_t first_s,
                                int64_t last_s) {
  if (last_s < first_s) return {};
  const auto point_by = [&](int64_t time_s) { return time_s - (time_s - first_s) % every_s; };
  std::set<int64_t> times = {first_s, point_by(last_s)};
  int64_t by_s = last_s;
  for (uint32_t n = 0; n < rules.last && by_s >= first_s; ++n, by_s -= every_s)
    times.insert(point_by(by_s));
  for (size_t rule = 0; rule < rules.periods.size(); ++rule) {
    by_s = last_s;
    for (uint32_t n = 0; n < rules.periods[rule] && by_s >= first_s; ++n) {
      times.insert(point_by(by_s));
      by_s = period_start(static_cast<Period>(rule), point_by(by_s)) - 1;
    }
  }
  return {times.rbegin(), times.rend()};
}

// Rules share fewer points on some days than on others: it looks at five weeks.
size_t most_kept(const Rules& rules, int64_t every_s) {
  constexpr int64_t far_s = 200'000'000'000, step_s = 23 * 3600;  // the year 8307
  size_t most = 0;
  for (int64_t step = 0; step < 37; ++step) {
    const size_t with_first = times_kept(rules, every_s, 0, far_s + step * step_s).size();
    most = std::max(most, with_first - 1);
  }
  return most;
}

}  // namespace sp::care

// Retention: which points of a series stay. It counts periods that have a whole point, and knows no
// time of day. So a pause or a clock that leaps deletes nothing, and a second look finds nothing
// more to delete. The newest point and the newest whole one always stay. Pure.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "backup/volumecare/policy.h"

namespace sp::care {

// Why a point stays; the first reason that holds.
enum class Why : uint8_t {
  none,  // it goes
  held,
  newest,
  newest_whole,
  last,
  hourly,
  daily,
  weekly,
  monthly,
  yearly,
  oldest,  // stands in for the periods that a rule still lacks
  base,
  attached,
  dated,  // the cluster deletes it when its date has come
  fetched,
  delay,          // the minimum delete delay of its site
  no_policy,      // nothing says what is to become of it
  moving,         // a move to another member copies it, or compares with it
  newest_intact,  // all newer ones may lack data
  locked,
};
std::string_view why_text(Why why);

struct Candidate {
  int64_t time_s = 0;
  bool whole = true;
  bool is_intact = true;  // no accepted loss of data can have touched it
};

// `points`: the newest first, in the order of serials. One answer for each.
std::vector<Why> retain(std::span<const Candidate> points, const Rules& rules);

// Of the points that are taken each `every_s` from `first_s` to `last_s`, the times of those that
// `rules` may keep in the end; the newest first.
std::vector<int64_t> times_kept(const Rules& rules, int64_t every_s, int64_t first_s,
                                int64_t last_s);
// The most that a series keeps once all rules are full.
size_t most_kept(const Rules& rules, int64_t every_s);

}  // namespace sp::care

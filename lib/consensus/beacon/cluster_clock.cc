#include "consensus/beacon/cluster_clock.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

namespace {

using namespace std::chrono_literals;

constexpr auto window = 2s;
constexpr auto leap_min = 10min;
constexpr auto wait_after_leap = 1h;
constexpr auto note_interval = 10min;
// From the last time that was noted to the next leader: the interval, and what a start takes.
constexpr auto away_max = 2 * note_interval;

constexpr int64_t to_ms(io::Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}
int64_t ms_of(io::Instant instant) { return instant.ns / 1'000'000; }
bool is_near(int64_t a_ms, int64_t b_ms) { return std::abs(a_ms - b_ms) <= to_ms(leap_min); }

bool has_dates(const map::Map& map) {
  return !map.trash.empty() ||
         std::any_of(map.lineages.begin(), map.lineages.end(),
                     [](const auto& row) { return row.second.delete_at_s > 0; });
}

}  // namespace

void ClusterClock::heard(NodeId node, int64_t wall_ms, io::Instant now) {
  if (wall_ms == 0) return;
  const int64_t difference = wall_ms - ms_of(now);
  const auto [at, added] = clocks_.try_emplace(node, Clock{difference, difference, now});
  Clock& clock = at->second;
  if (added) return;
  if (now - clock.since > window) {
    clock.best_before_ms = clock.best_ms;
    clock.best_ms = difference;
    clock.since = now;
  }
  clock.best_ms = std::max(clock.best_ms, difference);
}

void ClusterClock::told(const wire::ClusterTime& time, io::Instant now) {
  if (time.due_ms != 0) {
    base_ = Base{time.due_ms - ms_of(now), now};
    leaped_.reset();
  } else if (time.now_ms > 0) {
    // A leap is waited out by whoever leads then.
    const int64_t difference_ms = time.now_ms - ms_of(now);
    if (!leaped_ || !is_near(leaped_->difference_ms, difference_ms))
      leaped_ = Base{difference_ms, now};
  }
}

// Of the nodes that are up, whether they say what their clocks show or not.
std::optional<ClusterClock::Differences> ClusterClock::measure(const map::Map& map) const {
  std::vector<int64_t> all;
  size_t up = 0;
  for (const auto& [id, node] : map.nodes) {
    if (!node.up) continue;
    ++up;
    if (const auto clock = clocks_.find(id); clock != clocks_.end())
      all.push_back(clock->second.difference_ms());
  }
  const size_t more_than_half = up / 2 + 1;
  if (all.size() < more_than_half) return std::nullopt;
  std::sort(all.begin(), all.end());
  return Differences{all[all.size() - more_than_half], all[more_than_half - 1]};
}

// Of a beacon that nobody has told the time since it started.
bool ClusterClock::may_begin(const map::Map& map, int64_t now_ms) {
  const auto known = map.clocks.find(map::Clock().id);
  const bool is_known = known != map.clocks.end();
  const int64_t since_ms = is_known ? now_ms - known->second.known_ms : 0;
  behind_ = since_ms < -to_ms(leap_min);
  // Also when nothing has a date yet: a date that is made now would be over once they are set.
  if (behind_) return false;
  return (is_known && since_ms <= to_ms(away_max)) || !has_dates(map);
}

void ClusterClock::follow(const map::Map& map, int64_t difference_ms, io::Instant now) {
  const bool same = base_ && is_near(base_->difference_ms, difference_ms);
  const bool set = !leaped_ || !is_near(leaped_->difference_ms, difference_ms);
  const bool right = same || (!base_ && set && may_begin(map, ms_of(now) + difference_ms));
  if (right || SP_PLANTED_BUG(clock_believes_leaps)) {
    leaped_.reset();
    behind_ = false;
    // Not at each look: a clock that is set again and again would take it along.
    if (!base_ || !same || now - base_->since >= wait_after_leap) base_ = Base{difference_ms, now};
    return;
  }
  if (set) {
    SP_PROBE(clock_leaps);
    leaped_ = Base{difference_ms, now};
  }
  if (now - leaped_->since < wait_after_leap) return;
  base_ = Base{difference_ms, now};
  leaped_.reset();
  behind_ = false;
}

void ClusterClock::look(const map::Map& map, io::Instant now) {
  difference_ = measure(map);
  if (difference_) follow(map, difference_->due_ms, now);
}

wire::ClusterTime ClusterClock::time(io::Instant now) const {
  // Soon most nodes have said what their clocks show, or they are down.
  if (!difference_) return {0, base_ ? ms_of(now) + base_->difference_ms : 0};
  wire::ClusterTime time;
  if (!leaped_) time.due_ms = ms_of(now) + difference_->due_ms;
  // Clocks that went back would make dates that are over as soon as they are right again.
  const int64_t least_ms = base_ ? base_->difference_ms : INT64_MIN;
  time.now_ms = behind_ ? -1 : ms_of(now) + std::max(difference_->now_ms, least_ms);
  return time;
}

int64_t ClusterClock::ahead_ms(NodeId node) const {
  const auto clock = clocks_.find(node);
  if (clock == clocks_.end() || !difference_) return 0;
  return clock->second.difference_ms() - difference_->now_ms;
}

io::Duration ClusterClock::waits(io::Instant now) const {
  if (!leaped_) return {};
  return std::max<io::Duration>(leaped_->since + io::Duration(wait_after_leap) - now,
                                std::chrono::milliseconds(1));
}

std::optional<int64_t> ClusterClock::to_note(const map::Map& map, io::Instant now) {
  if (leaped_ || !difference_) return {};
  const int64_t now_ms = ms_of(now) + difference_->due_ms;
  const auto known = map.clocks.find(map::Clock().id);
  const bool is_known =
      known != map.clocks.end() && std::abs(now_ms - known->second.known_ms) < to_ms(note_interval);
  if (is_known || now - noted_ < io::Duration(1s)) return {};
  noted_ = now;
  return now_ms;
}

}  // namespace sp::beacon

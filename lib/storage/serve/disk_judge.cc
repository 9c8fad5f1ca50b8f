#include "storage/serve/disk_judge.h"

#include <algorithm>

namespace sp::serve {

namespace {
constexpr double nearly = 0.9;
constexpr int64_t others_factor = 4;  // slower than them by so much
constexpr int64_t load_divisor = 8;   // a disk that ends requests so much faster is only busy
// Fewer may each have met a sleeping drive.
constexpr uint64_t steady_from_requests = 10;

io::Duration time_of_nth(const io::DiskCounts& before, const io::DiskCounts& after,
                         uint64_t wanted) {
  size_t place = 0;
  for (uint64_t seen = 0; place + 1 < after.ended.size(); ++place) {
    seen += after.ended[place] - before.ended[place];
    if (seen >= wanted) break;
  }
  return io::DiskCounts::time_of(place);
}

io::Duration busy_time(const io::DiskCounts& counts, io::Instant now) {
  return counts.in_flight == 0 ? counts.busy : counts.busy + (now - counts.busy_counted);
}
}  // namespace

DiskWindow window_between(const io::DiskCounts& before, const io::DiskCounts& after) {
  DiskWindow window;
  for (size_t i = 0; i < after.ended.size(); ++i) window.ended += after.ended[i] - before.ended[i];
  if (window.ended == 0) return window;
  window.each = (after.busy - before.busy) /
                static_cast<int64_t>(std::max(after.work - before.work, window.ended));
  const auto wanted = static_cast<uint64_t>(static_cast<double>(window.ended) * nearly + 0.5);
  window.nearly_all = time_of_nth(before, after, wanted);
  window.nearly_none = time_of_nth(before, after, window.ended - wanted + 1);
  return window;
}

bool hangs(const io::DiskCounts& counts, const DiskLimits& limits, io::Instant now) {
  return counts.in_flight > 0 && now - counts.moved >= 3 * limits.latency;
}

void DriveGauge::sample(const io::DiskCounts& counts, io::Instant now) {
  samples_[oldest_] = {now, busy_time(counts, now), counts.work};
  oldest_ = (oldest_ + 1) % samples_.size();
}

wire::DriveState DriveGauge::state(const io::DiskCounts& counts, const DiskLimits& limits,
                                   io::Instant now) const {
  const Sample& before = samples_[oldest_];
  const io::Duration busy = busy_time(counts, now) - before.busy;
  if (hangs(counts, limits, now) || busy * 2 < now - before.at) return wire::DriveState::inactive;
  const auto work = static_cast<int64_t>(counts.work - before.work);
  return busy <= limits.healthy_each * work ? wire::DriveState::loaded : wire::DriveState::working;
}

void DiskJudge::look(const DiskWindow& window, const std::vector<DiskWindow>& others,
                     const DiskLimits& limits) {
  if (window.ended == 0) return;
  latency_ = window.nearly_all;
  std::vector<io::Duration> times;
  for (const DiskWindow& other : others)
    if (other.ended != 0) times.push_back(other.nearly_all);
  std::sort(times.begin(), times.end());
  const bool all_are =
      !times.empty() && window.nearly_all < times[times.size() / 2] * others_factor;
  const bool is_steady =
      window.ended >= steady_from_requests && window.nearly_none >= limits.steady;
  limit_ = is_steady ? std::min(limits.steady, limits.latency) : limits.latency;
  const bool is_over = window.nearly_all >= limit_ && window.each >= limits.latency / load_divisor;
  over_limits_ = is_over ? over_limits_ + 1 : 0;
  slow_ = is_over && !all_are ? slow_ + 1 : 0;
}

}  // namespace sp::serve

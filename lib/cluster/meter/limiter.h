// Limiter: how soon each gauge of a set of limits (map/io_limits.h) lets the next operation begin.
//
// It is the generic cell rate algorithm (ITU-T I.371): each operation moves a moment on by what it
// costs, and the next one may begin when that moment is near. A gauge with a burst has a second
// moment for the burst's rate, and a *credit* by which the first one may run ahead. An operation
// that has waited does not pay for a timer, or a whole process, that came late. Plain values.
#pragma once
#include <array>

#include "cluster/map/io_limits.h"
#include "platform/io/clock.h"

namespace sp::meter {

// What one operation counts for at each gauge.
map::Gauges amounts_of(bool is_read, uint64_t bytes);
io::Duration cost_of(uint64_t amount, uint64_t per_second);  // at most about three years

class Limiter {
 public:
  // A hundredth of a second's share: strict from the first second.
  static constexpr io::Duration tolerance = std::chrono::milliseconds(10);
  static constexpr io::Instant always{INT64_MIN / 2};

  const map::Rates& rates() const { return rates_; }
  // Other rates forgive what was begun under the old ones. They do not refill a used credit.
  void set(const map::Rates& rates, io::Instant now);
  io::Instant free_at(size_t gauge) const;
  // For operations that were asked for at `since`.
  void pay(size_t gauge, uint64_t amount, io::Instant since);
  void pay(const map::Gauges& amounts, io::Instant since);

 private:
  struct Gauge {
    io::Instant paid = always, burst_paid = always;
    io::Duration credit{};  // 0: it has no burst
  };

  map::Rates rates_;
  std::array<Gauge, map::limit::gauge_count> gauges_;
};

}  // namespace sp::meter

// Limiter: how soon the next operation of a volume may begin, so that within its limits nothing
// waits, and no more begins than they allow since the volume was idle, but for what came within
// `burst` of that. The generic cell rate algorithm (ITU-T I.371): each operation moves a moment on
// by what it costs. Who has waited does not pay for timers, or a whole process, that came late.
// Operations are asked for in their order. Plain values.
#pragma once
#include <algorithm>

#include "cluster/map/template.h"
#include "platform/io/clock.h"

namespace sp::client {

class Limiter {
 public:
  // A hundredth of a second's share: strict from the first second.
  static constexpr io::Duration burst = std::chrono::milliseconds(10);

  // When an operation may begin: not before this.
  io::Instant free_at(const map::Limits& limits) const {
    io::Instant at{INT64_MIN};
    if (limits.iops != 0) at = std::max(at, operations_paid_ - burst);
    if (limits.bytes_per_second != 0) at = std::max(at, bytes_paid_ - burst);
    return at;
  }
  // One begins that was asked for at `since`.
  void begin(const map::Limits& limits, uint64_t bytes, io::Instant since) {
    if (limits.iops != 0) pay(operations_paid_, 1, limits.iops, since);
    if (limits.bytes_per_second != 0) pay(bytes_paid_, bytes, limits.bytes_per_second, since);
  }
  // Others hold from now on: what was begun under the old ones is paid.
  void changed(io::Instant now) { operations_paid_ = bytes_paid_ = now; }

 private:
  static void pay(io::Instant& paid, uint64_t amount, uint64_t per_second, io::Instant since) {
    const double ns = static_cast<double>(amount) * 1e9 / static_cast<double>(per_second);
    paid = std::max(paid, since) + io::Duration(static_cast<int64_t>(ns));
  }
  io::Instant operations_paid_{INT64_MIN / 2}, bytes_paid_{INT64_MIN / 2};
};

}  // namespace sp::client

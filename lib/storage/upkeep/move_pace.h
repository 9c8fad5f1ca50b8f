// MovePace: how many bytes one server may still move for sets and bands that lack nothing
// (Cluster::move_bytes_per_second), and how many of its recoveries are such moves. A token bucket.
// Thread rule: one reactor.
#pragma once
#include <algorithm>
#include <cstdint>
#include <memory>

namespace sp::upkeep {

class MovePace {
 public:
  // Counts while it is held. It may outlive the MovePace, as a primary may.
  using Place = std::shared_ptr<const char>;

  // `seconds` have passed since the last call. `bytes_per_second` 0: there is no limit.
  void tick(uint64_t bytes_per_second, double seconds) {
    rate_ = static_cast<double>(bytes_per_second);
    credit_ = is_limited() ? std::min(credit_ + rate_ * seconds, rate_ * credit_seconds_max) : 0;
  }
  bool is_limited() const { return rate_ > 0; }

  // True: the bytes are charged. Any credit is enough, so no piece is too large for a low rate.
  bool may_send(uint64_t bytes) {
    if (credit_ <= 0) return false;
    credit_ -= static_cast<double>(bytes);
    return true;
  }

  // For work whose size is known only afterwards.
  bool has_credit() const { return !is_limited() || credit_ > 0; }
  void charge(uint64_t bytes) { credit_ -= is_limited() ? static_cast<double>(bytes) : 0; }

  Place take_place() const { return places_; }
  uint32_t places_taken() const { return static_cast<uint32_t>(places_.use_count() - 1); }

 private:
  static constexpr double credit_seconds_max = 0.1;  // two ticks of the server

  double rate_ = 0, credit_ = 0;
  Place places_ = std::make_shared<const char>();
};

}  // namespace sp::upkeep

// BulkWindow: how many bytes of large requests a client keeps in flight to one server while small
// requests are about. Everything on the way to a drive serves in the order of arrival, so a small
// request waits for all of these bytes.
//
// The window is as large as the way takes without a queue. As in TCP Vegas (Brakmo and Peterson,
// 1995), it grows while the requests take little longer than they do under the smallest window.
// That time is measured again every few seconds. Plain values.
#pragma once
#include <cstdint>

#include "platform/io/clock.h"

namespace sp::client {

class BulkWindow {
 public:
  static constexpr uint32_t small_bytes_max = 32 << 10;
  // An operation of this size is large. A large write is cut into such pieces.
  static constexpr uint32_t piece_bytes = 128 << 10;
  static constexpr uint64_t bytes_min = 2 * piece_bytes, bytes_max = 256 << 20;

  uint64_t bytes() const { return is_probing_ ? bytes_min : bytes_; }
  bool has_room(uint32_t bytes) const {
    return in_flight_ == 0 || in_flight_ + bytes <= this->bytes();
  }
  // Yields what ended() is told. `is_held_back`: this window has made the request wait.
  uint32_t sent(uint32_t bytes, bool is_held_back, io::Instant now);
  void ended(uint32_t bytes, uint32_t round, io::Duration took, io::Instant now);
  void forget(uint32_t bytes) { in_flight_ -= bytes; }  // a request that says nothing of the way

 private:
  void end_round();

  uint64_t bytes_ = bytes_min, in_flight_ = 0;
  bool is_probing_ = true;
  io::Instant probe_at_{INT64_MIN / 2};
  io::Duration least_{};  // the mean of the last probe
  // A round has the requests that were held back under one size of the window.
  uint32_t round_ = 1, samples_ = 0;
  uint64_t round_bytes_ = 0;
  io::Duration round_time_{};
};

}  // namespace sp::client

#include "access/client/bulk_window.h"

#include <algorithm>

namespace sp::client {

namespace {

constexpr uint32_t round_samples_min = 16;
constexpr io::Duration probe_interval = std::chrono::seconds(4);

}  // namespace

uint32_t BulkWindow::sent(uint32_t bytes, bool is_held_back, io::Instant now) {
  if (is_held_back && !is_probing_ && now >= probe_at_) {
    is_probing_ = true;
    end_round();
    is_held_back = false;  // it goes under the old window
  }
  in_flight_ += bytes;
  return is_held_back ? round_ : 0;
}

void BulkWindow::ended(uint32_t bytes, uint32_t round, io::Duration took, io::Instant now) {
  in_flight_ -= bytes;
  if (round != round_) return;
  round_time_ += took;
  round_bytes_ += bytes;
  if (++samples_ < round_samples_min || round_bytes_ < this->bytes()) return;
  const io::Duration mean = round_time_ / samples_;
  const uint64_t step = std::max(bytes_ / 8, round_bytes_ / samples_);
  if (is_probing_) {
    least_ = mean;
    is_probing_ = false;
    probe_at_ = now + probe_interval;
    bytes_ = std::max(bytes_, 2 * bytes_min - piece_bytes);
  } else if (mean * 10 < least_ * 11) {
    bytes_ = std::min(std::max(2 * bytes_, bytes_ + step), bytes_max);
  } else if (mean * 4 < least_ * 5) {
    bytes_ = std::min(bytes_ + step, bytes_max);
  } else if (mean * 2 > least_ * 3) {
    bytes_ = std::max(mean > 3 * least_ ? bytes_ / 2 : bytes_ - std::min(step, bytes_), bytes_min);
  }
  end_round();
}

void BulkWindow::end_round() {
  round_ = std::max(round_ + 1, 1U);
  samples_ = 0;
  round_bytes_ = 0;
  round_time_ = {};
}

}  // namespace sp::client

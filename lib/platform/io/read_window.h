// ReadWindow: how many reads a drive gets at a time. A write waits behind the reads in the drive,
// so the window holds about as many as the drive serves in 50 ms. It is found from the time of each
// read, because virtual drives and controllers misreport their kind. A plain value.
#pragma once
#include <algorithm>
#include <chrono>
#include <cstdint>

#include "platform/io/clock.h"

namespace sp::io {

class ReadWindow {
 public:
  bool has_place() const { return open_ < size_; }
  void read_begins() { ++open_; }
  void write_begins(Instant now) { written_ = now; }

  void read_ends(Instant begun, Instant now) {
    const uint32_t least = now - written_ < writes_remembered ? beside_writes_min : size_min;
    if (now - begun > time_max)
      size_ = std::max(size_ - 1, least);
    else if (!has_place())
      ++size_;
    --open_;
  }

 private:
  static constexpr Duration time_max = std::chrono::milliseconds(50);
  static constexpr Duration writes_remembered = std::chrono::seconds(2);
  // A hard disk needs some reads at a time to shorten its seeks.
  static constexpr uint32_t size_min = 32, beside_writes_min = 8;

  uint32_t size_ = size_min, open_ = 0;
  Instant written_{INT64_MIN / 2};
};

}  // namespace sp::io

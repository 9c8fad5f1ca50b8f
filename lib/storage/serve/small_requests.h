// SmallRequests: whether a client with large requests has to be told that others have small ones
// here. It then keeps fewer bytes in flight (access/client/bulk_window.h). Plain values.
#pragma once
#include <cstdint>
#include <map>

#include "platform/io/clock.h"

namespace sp::serve {

class SmallRequests {
 public:
  // For each read and write. True: send `small_requests` over this link now.
  bool note(uint64_t link, uint32_t blocks, io::Instant now) {
    if (blocks <= small_blocks_max) {
      link_ = link;
      until_ = now + remembered;
    }
    if (blocks < large_blocks_min || now >= until_ || link == link_) return false;
    const auto [told, is_first] = told_at_.try_emplace(link, now);
    if (!is_first && now - told->second < remembered / 4) return false;
    told->second = now;
    return true;
  }
  void link_closed(uint64_t link) { told_at_.erase(link); }

 private:
  static constexpr uint32_t small_blocks_max = 8, large_blocks_min = 32;
  static constexpr io::Duration remembered = std::chrono::seconds(1);

  uint64_t link_ = 0;  // of the last small one
  io::Instant until_{INT64_MIN / 2};
  std::map<uint64_t, io::Instant> told_at_;
};

}  // namespace sp::serve

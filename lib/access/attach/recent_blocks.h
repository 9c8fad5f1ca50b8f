// RecentBlocks: the content that was last written to some blocks of a device. It is only a guess at
// their content now, because another host may have written since. Thread rule: that of Buffer.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "platform/base/buffer.h"

namespace sp::attach {

class RecentBlocks {
 public:
  void put(uint64_t offset, Buffer content) {
    // Half at a time, so that it needs no list by age.
    if (newer_.size() >= blocks_max / 2) older_ = std::exchange(newer_, {});
    newer_[offset] = std::move(content);
  }
  // Also forgets the block. Empty: it is not known.
  Buffer take(uint64_t offset) {
    auto newer = newer_.extract(offset);
    auto older = older_.extract(offset);
    if (newer) return std::move(newer.mapped());
    return older ? std::move(older.mapped()) : Buffer();
  }
  void forget(uint64_t begin, uint64_t end) {
    for (auto* blocks : {&newer_, &older_})
      if (!blocks->empty()) blocks->erase(blocks->lower_bound(begin), blocks->lower_bound(end));
  }

 private:
  static constexpr size_t blocks_max = 256;
  std::map<uint64_t, Buffer> newer_, older_;  // by offset in bytes
};

}  // namespace sp::attach

// RecentBlocks: the blocks that partial writes have produced last on one server, so that the next
// part needs no read. An entry may be outdated: its user compares it with the checksum that the
// store has. Thread rule: that of Buffer.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "platform/base/buffer.h"
#include "platform/base/ids.h"

namespace sp::serve {

class RecentBlocks {
 public:
  using Key = std::pair<ObjectId, uint16_t>;  // an object of a layer, and a block in it

  void put(const Key& key, Buffer content) {
    // Half at a time, so that it needs no list by age.
    if (newer_.size() >= blocks_max / 2) older_ = std::exchange(newer_, {});
    newer_[key] = std::move(content);
  }
  // Empty: the block is not known.
  Buffer find(const Key& key) const {
    for (const auto* blocks : {&newer_, &older_})
      if (const auto found = blocks->find(key); found != blocks->end()) return found->second;
    return {};
  }

 private:
  static constexpr size_t blocks_max = 1024;
  std::map<Key, Buffer> newer_, older_;
};

}  // namespace sp::serve

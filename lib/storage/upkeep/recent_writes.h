// RecentWrites: how many blocks each object of a set has got lately, to find objects that are
// nearly cold. It counts in two periods, so a count covers one to two times the time that is asked
// for. Plain values.
#pragma once
#include <algorithm>
#include <optional>
#include <unordered_map>

#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::upkeep {

class RecentWrites {
 public:
  bool is_empty() const { return newest_.is_zero(); }

  // In the order of the versions. All writes after `decided_to` are told from the first one on.
  void add(ObjectId object, uint32_t blocks, Version version, Version decided_to) {
    if (newest_.is_zero()) older_.after = newer_.after = decided_to;
    newest_ = version;
    uint16_t& count = newer_.blocks[object];
    count = static_cast<uint16_t>(std::min(count + blocks, limits::blocks_per_object));
  }

  // At least those written after this version, which never falls. None: that is not known.
  std::optional<uint32_t> blocks_after(ObjectId object, Version version) {
    if (newest_.is_zero() || version < older_.after) return std::nullopt;
    if (version >= newer_.after) older_ = std::exchange(newer_, {newest_, {}});
    return older_.blocks_of(object) + newer_.blocks_of(object);
  }

 private:
  struct Period {
    Version after;
    std::unordered_map<ObjectId, uint16_t> blocks;  // never iterated
    uint32_t blocks_of(ObjectId object) const {
      const auto found = blocks.find(object);
      return found == blocks.end() ? 0 : found->second;
    }
  };

  Version newest_;
  Period older_, newer_;
};

}  // namespace sp::upkeep

// CodedBlocks: which blocks that the history knows of lie in stripes at one moment, and which of
// them can be had without some disks. For volumes without snapshots, while nothing is written or
// coded. Thread rule: the world's.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "sim/check/stripe_view.h"

namespace sp::sim {

class CodedBlocks {
 public:
  enum class Fate : uint8_t {
    readable,
    lost,
    either,  // its row is enough, and no head is sound: it is readable once one was made anew
  };

  CodedBlocks() = default;
  explicit CodedBlocks(Cluster& cluster);

  bool contains(BlockKey block) const { return blocks_.contains(block); }
  // The block itself first.
  const std::vector<StripeView::Spot>& row(BlockKey block) const { return blocks_.at(block).row; }
  Fate fate(const StripeView& view, BlockKey block, const std::set<DiskId>& gone) const;

 private:
  struct Coded {
    std::vector<StripeView::Spot> row;
    std::vector<std::pair<DiskId, ObjectId>> heads;
  };
  std::map<BlockKey, Coded> blocks_;
};

}  // namespace sp::sim

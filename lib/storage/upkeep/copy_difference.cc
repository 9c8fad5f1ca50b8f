#include "storage/upkeep/copy_difference.h"

#include <algorithm>
#include <set>

namespace sp::upkeep {

ObjectDifference difference_of(const store::ObjectState& own,
                               std::span<const wire::RecoverBlock> copy) {
  ObjectDifference difference;
  for (const wire::RecoverBlock& theirs : copy) {
    const auto ours =
        std::ranges::lower_bound(own.blocks, theirs.block, {}, &store::BlockState::block);
    if (ours == own.blocks.end() || ours->block != theirs.block)
      difference.surplus = std::max(difference.surplus, theirs.version);
    else if (ours->version == theirs.version && ours->crc == theirs.crc)
      difference.equal.set(theirs.block);
    else if (ours->version <= theirs.version)
      difference.has_diverged = true;
  }
  return difference;
}

ObjectBatch merged(ObjectBatch own, std::span<const wire::InspectedObject> copy) {
  std::set<ObjectId> all(own.objects.begin(), own.objects.end());
  for (const wire::InspectedObject& listed : copy) all.insert(listed.object);
  const bool copy_has_more = copy.size() == wire::inspected_objects_max;
  if (copy_has_more) all.erase(all.upper_bound(copy.back().object), all.end());
  if (!own.is_last) all.erase(all.upper_bound(own.objects.back()), all.end());
  return {{all.begin(), all.end()}, own.is_last && !copy_has_more};
}

}  // namespace sp::upkeep

// How a recovering copy differs from the primary. Pure.
#pragma once
#include <span>
#include <vector>

#include "cluster/wire/inspect_messages.h"
#include "storage/store/values.h"

namespace sp::upkeep {

struct ObjectDifference {
  store::BlockSet equal;  // in version and checksum
  Version surplus;        // the newest of the blocks that only the copy has
  // A block is newer on the copy, or differs in the same version. Recovery would not replace it.
  bool has_diverged = false;
};
// `own` was taken after `copy`.
ObjectDifference difference_of(const store::ObjectState& own,
                               std::span<const wire::RecoverBlock> copy);

struct ObjectBatch {
  std::vector<ObjectId> objects;  // ascending
  bool is_last = false;
};
// The objects of both lists, as far as both reach. They begin at the same cursor.
ObjectBatch merged(ObjectBatch own, std::span<const wire::InspectedObject> copy);

}  // namespace sp::upkeep

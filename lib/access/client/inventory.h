// Inventory: which objects and blocks a volume or snapshot has content for, and which of them are
// not as in an earlier snapshot; from the servers' memory, without reading any. Beside the
// BlockDevice.
//
// Two snapshots can be compared when they have an origin in common: one was taken of the volume, or
// of a clone of it, before or after the other. A block that differs is always among those that
// changed; one that was written over with what it held is as well.
#pragma once
#include <bitset>
#include <cstdint>
#include <vector>

#include "platform/base/callback.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"
#include "platform/base/result.h"

namespace sp::client {

using BlockSet = std::bitset<limits::blocks_per_object>;

struct ObjectBlocks {
  BlockSet content;  // the others read as zeros
  BlockSet changed;
};

// What one disk set has: the object that was asked for and each `stride`-th one behind it.
struct ObjectList {
  uint32_t stride = 1;
  std::vector<uint32_t> objects;  // before `next` only these may have content, or have changed
  uint64_t next = 0;              // not of the set in general
  bool any_behind = false;  // from `next` on all of them may; else ask for the rest from there
};

class Inventory {
 public:
  using Done = Callback<void(Status)>;
  virtual ~Inventory() = default;
  // Of the object (limits::object_bytes) with this index. `since`: a snapshot, or 0: all that has
  // content has changed. Waits out trouble as a read does. Code::invalid: they cannot be compared,
  // or not any more; Code::refused: a server is too old to say; Code::damaged, Code::closed as of
  // reads. `into` must stay valid until completion.
  virtual void look_up(uint32_t object, VolumeId since, ObjectBlocks& into, Done done) = 0;
  // Which objects are worth to be looked up, of the set of this one and from it on. As look_up. Of
  // a volume that is being written to: as it was at some moment until completion.
  virtual void list(uint32_t object, VolumeId since, ObjectList& into, Done done) = 0;
};

}  // namespace sp::client

// Messages that ask a primary what a volume or snapshot holds, and what of it differs from an
// earlier snapshot, without its content: which blocks of an object, from protocol version 4 on, and
// which objects of the set, from 7 on. Encoded with the other messages of the data path. Fields:
// sp-protocol(7).
#pragma once
#include <bitset>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/wire/data_messages.h"
#include "cluster/wire/message.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::wire {

using BlockSet = std::bitset<limits::blocks_per_object>;  // of one object

// Of ask_blocks for this object, of ask_objects from it on.
struct AskBlocks {
  SetId set;
  uint32_t epoch = 0;
  ObjectId object;
  AttachmentId attachment;
  VolumeId since = 0;  // a snapshot that shares an origin with the volume; 0: nothing
};
struct AskBlocksReply {
  DataStatus status = DataStatus::ok;
  BlockSet content;  // the others read as zeros
  BlockSet changed;  // the others are as they were in `since`; after nothing: as `content`
  std::optional<map::DiskSet> current;  // stale_epoch
  std::string text;                     // why, for people
};

struct AskObjectsReply {
  DataStatus status = DataStatus::ok;
  uint32_t stride = 1;  // the set has the object that was asked for, and each stride-th one
  // Before `next` only these may have content, or have changed, in ascending order.
  std::vector<uint32_t> objects;
  uint32_t next = 0;                    // to be asked for then; UINT32_MAX: there are no more
  bool any_behind = false;              // not to be asked for: from there on all of them may have
  std::optional<map::DiskSet> current;  // stale_epoch
  std::string text;                     // why, for people
};

}  // namespace sp::wire

// Messages with which a disk that has left a set finds out whether the set still needs its copy
// (storage/upkeep/former_copies.h). Plain values. Their bodies are in wire/data_messages.cc.
#pragma once
#include <optional>
#include <vector>

#include "cluster/wire/copy_messages.h"
#include "cluster/wire/message.h"

namespace sp::wire {

struct ListLostReply {
  static constexpr MessageType type = MessageType::list_lost_reply;
  bool ok = false;                   // false: the disk does not serve under that row
  std::optional<ObjectId> object;    // none: no further object has lost blocks
  std::vector<RecoverBlock> blocks;  // of that object, as they should be
};

// Asks an acting copy for its next object with blocks whose content it lacks.
struct ListLost {
  static constexpr MessageType type = MessageType::list_lost;
  using Reply = ListLostReply;
  SetId set;
  DiskId disk = 0;
  DiskId former = 0;      // that asks
  uint64_t revision = 0;  // of the row
  ObjectId after;
  std::vector<uint16_t> offered;  // lost blocks of `after` that are intact on `former`
};

constexpr uint32_t offered_blocks_max = 64;

}  // namespace sp::wire

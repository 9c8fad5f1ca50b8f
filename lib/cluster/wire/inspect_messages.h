// Messages with which a server finds out what another copy of a set holds
// (storage/serve/inspect.h). They change nothing. Plain values. Their bodies are in
// wire/data_messages.cc.
#pragma once
#include <vector>

#include "cluster/wire/copy_messages.h"
#include "cluster/wire/message.h"

namespace sp::wire {

constexpr uint32_t inspected_objects_max = 256, orphan_crcs_max = 32768;

enum class Inspection : uint8_t { summary = 1, objects, blocks };

struct InspectedObject {
  ObjectId object;
  uint64_t presence = 0;  // a hash of which blocks hold data
};

struct InspectCopyReply {
  static constexpr MessageType type = MessageType::inspect_copy_reply;
  bool ok = false;           // false: the server does not have that disk open
  bool is_complete = false;  // it has that span, and all writes up to its newest undecided one
  bool has_many_tombstones = false;
  Version decided_to;
  // Inspection::summary
  std::vector<CopyRecord> undecided;
  std::vector<uint64_t> orphan_crcs;  // of the disk's blocks whose table entries are lost
  bool has_unlisted_orphans = false;
  // Inspection::objects: the next ones after InspectCopy::object, ascending.
  std::vector<InspectedObject> objects;
  // Inspection::blocks: the decided ones of InspectCopy::object, ascending.
  std::vector<RecoverBlock> blocks;
};

struct InspectCopy {
  static constexpr MessageType type = MessageType::inspect_copy;
  using Reply = InspectCopyReply;
  Inspection what = Inspection::summary;
  SetId set;
  uint16_t span_count = 0;  // SetSpan::count, by the map of the sender
  DiskId disk = 0;
  uint64_t uuid = 0;
  ObjectId object;
};

}  // namespace sp::wire

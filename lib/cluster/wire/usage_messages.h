// Messages by which management asks the primary of a disk set how much volumes and snapshots hold
// there. From protocol version 6 on. Encoded with the messages of the data path. Fields:
// sp-protocol(7).
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/wire/data_messages.h"
#include "cluster/wire/message.h"
#include "platform/base/ids.h"

namespace sp::wire {

struct AskUsage {
  SetId set;
  uint32_t epoch = 0;
  ObjectId after;  // objects behind this one
};
struct Usage {
  VolumeId id = 0;
  uint32_t blocks = 0;  // of one copy
};
struct CodedUsage {
  std::vector<Usage> layers;
};
// The text of a reply that is not ready only because the disk is being read.
constexpr const char* usage_is_being_read = "it is being read what was discarded or coded";
// Of some objects of the set.
struct UsageReply {
  DataStatus status = DataStatus::ok;
  std::vector<Usage> held;   // by layer (map/lineage.h): what it holds
  std::vector<Usage> alone;  // by volume or snapshot: what would be free without it
  ObjectId next;             // the last object that was counted
  bool last = false;         // there are no more
  std::string text;          // why not, for people
  CodedUsage coded;          // version 9: of `held`, what lies in stripes alone
};

// To the server of a disk: its drive is to be told of all free space. From version 10 on. The
// message `pack` has the same body and reply.
struct Retrim {
  DiskId disk = 0;
};
struct RetrimReply {
  bool is_held = false;  // by this server
  bool has_begun =
      false;  // else the drive takes no discards, or the feature level is too low to pack
};

// To the server of a disk: it is to use this journal, or none if the path is empty. The reply comes
// when that is so.
constexpr uint32_t journal_path_bytes_max = 255;
struct SetJournal {
  DiskId disk = 0;
  std::string path;
};
struct SetJournalReply {
  bool is_held = false;  // by this server
  bool is_busy = false;  // with another change of its journal
  std::string failure;
};

}  // namespace sp::wire

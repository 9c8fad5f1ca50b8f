// Messages of direct writes (storage/serve/grants.h). They are encoded in wire/data_messages.cc.
// sp-protocol(7) has the fields and their bytes.
#pragma once
#include <cstdint>
#include <vector>

#include "cluster/wire/data_messages.h"
#include "platform/base/early_version.h"

namespace sp::wire {

// A copy answers with a WriteReply: ok when the content is durable, busy when the order of the
// write has arrived first. The primary answers with a DirectReply. If it answers with a WriteReply,
// it has treated the write as an ordinary one, and the client has no grant.
struct DirectWrite {
  WriteRequest write;
  Version early;    // zero: an ordinary write that asks for a grant
  DiskId copy = 0;  // 0: for the primary
};

struct DirectReply {
  // 0: the direct write is ordered, and durable on the primary's disk. Else the write that has
  // asked for a grant is decided, and this is the grant.
  GrantNumber grant = 0;
};

// A read of the client that holds or held a grant of this epoch. Each of its writes to these blocks
// under that grant, up to `written_to`, has succeeded. It has not sent a later one yet.
struct HolderRead {
  ReadRequest read;
  Version written_to;  // an early version
};

struct OpenGrant {  // the copy may take early content under this grant
  SetId set;
  DiskId disk = 0;
  uint32_t epoch = 0;
  GrantNumber grant = 0;
  AttachmentId attachment;
  VolumeId volume = 0;
  VolumeId layer = 0;  // that receives the content
  uint64_t end = 0;    // of the volume, in bytes
};

struct Order {
  Version early;
  Version version;
};

constexpr uint32_t orders_max = 256;  // of one list

// The reply is a PrepareReply. If it is ok, its version names the first write whose content the
// copy lacks, and the orders before that write are durable. Zero: all orders are durable.
struct OrderList {
  SetId set;
  DiskId disk = 0;
  uint32_t epoch = 0;
  Version decided_to;
  std::vector<Order> orders;  // ascending by version
};

}  // namespace sp::wire

// Messages of the data path: bodies of fixed layout, encoded by wire/data_messages.cc. Every decode
// checks counts and ranges before it allocates. Fields, bytes and examples: sp-protocol(7). Block
// data travels in Message::data.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "cluster/wire/copy_messages.h"
#include "cluster/wire/message.h"
#include "platform/base/block_parts.h"
#include "platform/base/ids.h"

namespace sp::wire {

// Outcome of a data request as the client has to treat it.
enum class DataStatus : uint8_t {
  ok = 0,
  stale_epoch = 1,  // `current` carries the newer entry: route again
  not_ready = 2,    // not activated yet, or no lease: ask again after a moment
  fenced = 3,       // the attachment's generation is not valid (any more)
  damaged = 4,      // all copies of a block fail verification
  no_space = 5,
  invalid = 6,  // malformed request, beyond the object
  busy = 7,     // window full: ask again
  garbled = 8,  // a write's blocks do not fit their checksums: send it again
};

struct ReadRequest {
  SetId set;
  uint32_t epoch = 0;
  ObjectId object;
  uint16_t first_block = 0, block_count = 0;
  AttachmentId attachment;
  bool checksum_failed =
      false;  // the last answer failed the client's check: compare with another copy and repair
};
struct ReadReply {
  DataStatus status = DataStatus::ok;
  std::vector<uint64_t> crcs;  // ok: one per block, of the content as the writer made it (of zeros
                               // where nothing is stored)
  std::optional<map::DiskSet> current;  // stale_epoch
  std::string text;                     // why, for people
};

struct WriteRequest {
  SetId set;
  uint32_t epoch = 0;
  ObjectId object;
  uint16_t first_block = 0, block_count = 0;
  AttachmentId attachment;
  uint64_t operation = 0;  // counts from 1 within the attachment; the same on every retry
  uint64_t oldest_open_operation =
      0;                 // every operation below is answered and will not be retried: forget it
  bool discard = false;  // no data, no crcs: the blocks read as zeros after
  // The root of the volume, as the client knows it: one that is late, from before the volume has
  // moved to other sets, must not be taken there. 0, from older clients: not said.
  uint64_t place = 0;
  std::vector<uint64_t> crcs;
};
// A write of one block, of which only some bytes count. The primary takes the other bytes from what
// the block holds when the write is ordered (storage/serve/patches.h).
struct PartialWrite {
  WriteRequest write;
  BlockParts parts;
};
// A write of work that brings data into the cluster. It is refused first when disks fill up.
struct IncomingWrite {
  WriteRequest write;
  bool spares_trash = true;  // it is also refused where it would make the cluster empty the trash
};
struct WriteReply {
  DataStatus status = DataStatus::ok;
  std::optional<map::DiskSet> current;
  std::string text;
};

// Of decided blocks of a set on one disk, to compare copies at rest.
struct DigestReply {
  bool ok = false;
  uint64_t hash = 0;  // order-independent sum over (object, block, version, crc)
  uint64_t blocks = 0;
  std::string text;
};

// A digest is asked for in parts, each of which is answered soon. Hashes and counts of the parts
// add up.
struct DigestPart {
  SetId set;
  DiskId disk = 0;
  ObjectId after;
};
struct DigestPartReply {
  DigestReply part;
  ObjectId next;  // `after` of the next part
  bool last = false;
};

// What a server has done since it started, and its disks since they were opened.
struct AskStatistics {};
struct DiskStatistics {
  DiskId disk = 0;
  uint64_t device_reads = 0, device_bytes_read = 0;
  uint64_t device_writes = 0, device_bytes_written = 0, device_flushes = 0;
  uint64_t blocks_total = 0, blocks_used = 0;  // of 4 KiB
  uint64_t memory_bytes = 0;                   // index and caches
};
struct StatisticsReply {
  uint64_t reads = 0, writes = 0;  // of clients, as the primary of their sets
  uint64_t bytes_recovered = 0, blocks_repaired = 0, blocks_lost = 0;
  std::vector<DiskStatistics> disks;
};

}  // namespace sp::wire

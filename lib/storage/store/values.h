// What the calls of a Store (store.h) take and give. Plain values.
#pragma once
#include <bitset>
#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "platform/base/early_version.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"
#include "platform/base/set_span.h"

namespace sp::store {

// Which client operation a write was, kept with the write so that a retry on another primary is
// answered, not applied again.
struct OperationId {
  ClientId client = 0;      // 0: not a client's operation (recovery)
  uint32_t generation = 0;  // the attachment's generation
  uint64_t number = 0;      // counts from 1 within the attachment
  auto operator<=>(const OperationId&) const = default;
};

enum class WriteKind : uint8_t {
  data = 1,     // blocks with content
  discard = 2,  // the blocks read as zeros afterwards; leaves a tombstone with the version
};

struct WriteRecord {
  WriteKind kind = WriteKind::data;
  SetId set;
  Version version;
  ObjectId object;
  uint16_t first_block = 0;  // within the object
  uint16_t block_count = 0;  // 1..limits::io_blocks_max; a discard up to limits::blocks_per_object
  OperationId operation;

  // The end of a grant is a discard of no blocks. The number of its operation is the early version
  // of the grant. 0: this is another record.
  GrantNumber ended_grant() const {
    const Version grant = Version::from_packed(operation.number);
    return kind == WriteKind::discard && block_count == 0 && is_early(grant) ? grant_of(grant) : 0;
  }
};

// What a disk knows of a set of which it is a member. Written as a whole by `put_set`.
struct SetRecord {
  SetId set;
  uint32_t epoch = 0;       // newest epoch in which this disk acknowledges
  bool recovering = false;  // newer writes are taken, older ones may be missing
  Version complete_to;      // while recovering: every decided write up to here is on this disk.
                            // Otherwise decided_to() says so, and tombstones up to here may have
                            // been forgotten.
  SetSpan span{};
  bool sealed = false;  // it was split since `epoch` was promised: nothing of that epoch is taken
};

struct BlockState {
  uint16_t block = 0;  // within the object
  Version version;
  uint64_t crc = 0;  // of the content
};

// The share of one block in the digest of a copy, which is the wrapping sum over its blocks.
uint64_t digest_share(ObjectId object, const BlockState& block);

// The decided state of one object, for recovery: all blocks that hold data, and the newest discard.
struct ObjectState {
  ObjectId object;
  SetId set;
  Version changed;                 // newest decided write or discard
  std::vector<BlockState> blocks;  // ascending by block; absent blocks read as zeros
};

// Of a block that holds data, where Store::read_by_sums has not looked its version up.
constexpr Version version_unknown = Version::from_packed(~uint64_t{0});

struct BlockRead {
  Version version;   // zero when the block holds no data
  uint64_t crc = 0;  // of the content as stored; of zeros when there is none
};

using BlockSet = std::bitset<limits::blocks_per_object>;  // of one object

// A decided block, found by its slot.
struct StoredBlock {
  uint32_t slot = 0;
  ObjectId object;
  SetId set;
  uint16_t block = 0;  // within the object
  Version version;
  uint64_t crc = 0;
  bool is_intact = false;  // if not, it is damaged, or it was replaced while it was read
};

struct VerifiedSlots {
  std::vector<StoredBlock> blocks;
  std::optional<uint32_t> next_slot;  // none: the end of the disk
};

struct PackStep {
  uint32_t blocks_written = 0;
  bool is_end_of_pass = false;
  std::vector<StoredBlock> damaged;  // they stay where they are
};

struct LostBlock {
  uint32_t slot = 0;
  ObjectId object;
  SetId set;
  uint16_t block = 0;  // within the object
};

}  // namespace sp::store

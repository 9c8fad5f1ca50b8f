// StateHead: what stands before a copy of the agreed state, and before each record of its journal.
// For disk/state_copy.cc and disk/state_writer.cc only. Pure.
#pragma once
#include <cstddef>
#include <cstdint>

#include "platform/base/checksum.h"
#include "storage/disk/state_copy.h"

namespace sp::disk {

constexpr uint64_t plain_copy_magic = 0x313050414d50532f;       // "/SPMAP01"
constexpr uint64_t journalled_copy_magic = 0x323050414d50532f;  // "/SPMAP02"
constexpr uint64_t state_record_magic = 0x314a50414d50532f;     // "/SPMAPJ1"

struct StateHead {
  uint64_t magic;
  uint64_t crc;  // with this field zero: of the 4096 bytes of a copy's head, of a record's head
  uint64_t cluster;
  uint64_t uuid;
  uint64_t sequence;
  uint64_t state_bytes;
  uint64_t state_crc;
  uint32_t incarnation;
  uint32_t era;
  uint64_t era_id;
  uint64_t index;
  int64_t written_ms;
  int64_t scrub_begun_ms;
  int64_t scrub_ended_ms;
  uint64_t scrub_at;
  uint64_t scrub_bytes;
  uint64_t scrubs_done;
  uint64_t errors;
  uint64_t blocks_repaired;
  uint64_t blocks_lost;
  int64_t counted_ms;
  uint64_t scrubs_begun;
  uint64_t nonce;
  uint32_t volume_last;
  uint32_t page;  // of its home, at which it stands
};
static_assert(sizeof(StateHead) == 184 && offsetof(StateHead, nonce) == 168);

// `bytes` begin with a head.
inline uint64_t state_head_crc(Bytes bytes) {
  auto head = load<StateHead>(bytes);
  head.crc = 0;
  return crc64(bytes.subspan(sizeof head), crc64(struct_bytes(head)));
}

constexpr uint64_t in_whole_pages(uint64_t bytes) { return (bytes + 4095) / 4096 * 4096; }

}  // namespace sp::disk

// Log page: 4 KiB of the log ring. The header says where the page belongs (ring position = lsn mod
// pages), to which round, and from where the log is still needed; the payload holds records.
// Encoding seals, decoding checks everything that a single page can prove of itself. From format
// 1.3 on the newest page stays open over many rounds; a *cap* is an image of it outside the ring.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "platform/base/bytes.h"
#include "platform/base/result.h"
#include "storage/disk/superblock.h"

namespace sp::store {

constexpr uint32_t page_bytes = 4096;

struct LogPageHeader {
  uint64_t magic;
  uint64_t cluster;
  uint64_t uuid;
  uint64_t lsn;               // counts from 1
  uint64_t round_first;       // lsn of the first page of this round; of a cap: the nonce
  uint64_t stable_lsn;        // all rounds below are durable and whole
  uint64_t tail_lsn;          // pages below are no longer needed
  uint32_t session;           // counts the openings of the disk for writing
  uint32_t previous_session;  // of the round that ends at round_first - 1
  uint32_t round_pages;
  uint16_t record_bytes;
  uint16_t settled;  // so many of them earlier rounds have made durable, in caps
  uint64_t crc;      // of the page with this field zero
};
static_assert(sizeof(LogPageHeader) == 80);
constexpr uint64_t log_page_magic = 0x3130474f4c50532f;  // "/SPLOG01"
constexpr uint64_t cap_magic = 0x313050414350532f;       // "/SPCAP01"
// More pages than any disk writes in its life; so sums of lsns and counts of pages never wrap.
constexpr uint64_t lsn_max = uint64_t{1} << 56;
// Where the log goes on.
struct LogPosition {
  uint64_t next_lsn = 1;
  uint64_t tail_lsn = 1;
  uint32_t session = 0;                 // of the last round
  uint64_t void_lsn = 0;                // of the round that a crash tore; 0: none
  uint64_t saved_lsn = 1;               // of the saved index, or where the log begins
  uint32_t saved_home = 1;              // of the newest saved index
  std::vector<std::byte> open_records;  // of the page at next_lsn, found in a cap
};

constexpr size_t log_payload_bytes = page_bytes - sizeof(LogPageHeader);

constexpr uint16_t caps_minor_least = 3;
// A cap leaves so much of its page free: the first round of a session adds its own records to it.
constexpr size_t cap_records_max = log_payload_bytes - 128;
// Two places for caps that find no slot beside their data.
constexpr uint64_t spare_home_offset(uint32_t home) { return (2 + uint64_t{home}) * page_bytes; }
inline bool has_caps(const disk::Superblock& superblock) {
  return superblock.minor >= caps_minor_least &&
         superblock.layout.log_offset >= spare_home_offset(2);
}

void seal_log_page(MutableBytes page, const disk::Superblock& superblock, LogPageHeader header);

// Code::not_found: not a log page of this disk (never written, or of an earlier life of the
// device); Code::damaged: of this disk but broken.
Result<LogPageHeader> open_log_page(Bytes page, const disk::Superblock& superblock);

// A whole log page of another disk, or of another life of this one. Formatting clears the log.
bool is_foreign_log_page(Bytes page, const disk::Superblock& superblock);

// What a broken page of this disk says of itself, as far as it is possible. Good for nothing but to
// tell that its round was begun, and so that the rounds before stable_lsn were not torn.
std::optional<LogPageHeader> broken_log_page(Bytes page, const disk::Superblock& superblock);

void seal_cap(MutableBytes page, const disk::Superblock& superblock, LogPageHeader header,
              uint64_t nonce);

// Nothing where the page does not say that it is a cap of this disk with this nonce. Of one that is
// not whole only the header may be used, and only as with broken_log_page.
struct FoundCap {
  LogPageHeader header;
  bool whole;
};
std::optional<FoundCap> open_cap(Bytes page, const disk::Superblock& superblock, uint64_t nonce);

// What a header says was settled, also a broken one; 0 where that is not possible.
uint32_t settled_bytes(const LogPageHeader& header);

inline Bytes log_payload(Bytes page, const LogPageHeader& header) {
  return page.subspan(sizeof(LogPageHeader), header.record_bytes);
}

}  // namespace sp::store

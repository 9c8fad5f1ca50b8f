// The bytes of a journal (journal_disk.h). This file is the grammar of sp-disk-format(5),
// "Journal".
//
// A journal has two anchors, and then a ring of pages. A *position* counts pages since the journal
// was begun, and lies at its remainder in the ring. A record is a header page and the pages that it
// names. The ring has segments of 64 pages, and no record crosses the end of one. Pure.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::disk::journal {

constexpr uint64_t page_bytes = limits::block_bytes;
constexpr std::array<uint64_t, 2> anchor_offsets = {0, 64 << 10};
constexpr uint64_t ring_offset = 128 << 10;
constexpr uint64_t segment_pages = 64, segment_bytes = segment_pages * page_bytes;
// The ring is held in memory, too. A larger one would only make an opening take longer.
constexpr uint64_t ring_pages_min = 4 * segment_pages, ring_pages_max = 1024 * segment_pages;
constexpr uint64_t device_bytes_min = ring_offset + ring_pages_min * page_bytes;
constexpr uint64_t device_bytes_useful = ring_offset + ring_pages_max * page_bytes;
// On the hard disk, in a page that no store uses.
constexpr uint64_t progress_offset = page_bytes;

// Of a device of at least device_bytes_min.
uint64_t ring_pages_for(uint64_t device_bytes);

struct Anchor {
  ClusterId cluster = 0;
  uint64_t uuid = 0;
  uint64_t disk_uuid = 0;  // 0: no disk has used it yet
  uint64_t ring_pages = 0;
  uint64_t nonce = 0;           // of its records
  uint64_t tail = 0;            // the position of the oldest record that may be needed
  uint32_t disk = 0;            // its id; 0: it is a spare
  uint32_t has_clear_text = 0;  // the ring has taken pages of a disk that was not encrypted

  uint64_t offset_of(uint64_t position) const {
    return ring_offset + position % ring_pages * page_bytes;
  }
};
Buffer encode_anchor(const Anchor& anchor);
std::optional<Anchor> decode_anchor(Bytes page);

// The hard disk has, or is getting, the pages of all records before `position`.
struct Progress {
  uint64_t nonce = 0, position = 0;
};
Buffer encode_progress(const Progress& progress);
std::optional<Progress> decode_progress(Bytes page);

struct Record {
  uint64_t position = 0;
  std::vector<uint64_t> pages;  // their numbers on the hard disk
  Buffer bytes;                 // the header page, and then those

  std::byte* content(size_t index) const { return bytes.data() + (index + 1) * page_bytes; }
  // Where the next record begins. The last page of a segment could hold only a header.
  uint64_t end() const {
    const uint64_t next = position + 1 + pages.size();
    return next % segment_pages == segment_pages - 1 ? next + 1 : next;
  }
};
inline uint64_t pages_that_fit(uint64_t position) {
  return segment_pages - 1 - position % segment_pages;
}

// Fills in the header page. `confirmed`: all records before this position are durable.
void seal_record(const Record& record, uint64_t nonce, uint64_t confirmed);

struct Header {
  uint64_t position = 0, confirmed = 0;
  uint64_t count = 0;  // of its pages
};
std::optional<Header> open_header(Bytes page, uint64_t nonce);
// A copy of the record at the front of `bytes`, if each of its pages is what was written.
std::optional<Record> open_record(Bytes bytes, const Header& header);

}  // namespace sp::disk::journal

#include "storage/disk/journal_format.h"

#include <algorithm>
#include <cstring>

#include "platform/base/checksum.h"

namespace sp::disk::journal {

namespace {

constexpr uint64_t anchor_magic = 0x31304c4e524a5053;    // "SPJRNL01"
constexpr uint64_t progress_magic = 0x31304f52504a5053;  // "SPJPRO01"
constexpr uint64_t header_magic = 0x31304345524a5053;    // "SPJREC01"

// Each of these lies in the first sector of its page, so it is written atomically.
template <class Body>
struct Sealed {
  uint64_t magic;
  Body body;
  uint64_t crc;  // of all bytes before it
};
static_assert(sizeof(Anchor) == 56 && sizeof(Progress) == 16);

template <class Body>
uint64_t crc_of(const Sealed<Body>& sealed) {
  return crc64(struct_bytes(sealed).first(sizeof sealed - sizeof sealed.crc));
}

template <class Body>
Buffer seal_page(uint64_t magic, const Body& body) {
  Sealed<Body> sealed{magic, body, 0};
  sealed.crc = crc_of(sealed);
  Buffer page = Buffer::zeroed(page_bytes);
  std::ranges::copy(struct_bytes(sealed), page.data());
  return page;
}

template <class Body>
std::optional<Body> open_page(uint64_t magic, Bytes page) {
  const auto sealed = load<Sealed<Body>>(page);
  if (sealed.magic != magic || sealed.crc != crc_of(sealed)) return std::nullopt;
  return sealed.body;
}

struct RawHeader {
  uint64_t magic;
  uint64_t crc;  // of the rest of this, and of the entries
  uint64_t nonce;
  Header header;
};
struct RawEntry {
  uint64_t page;
  uint64_t crc;
};
static_assert(sizeof(RawHeader) == 48 && sizeof(RawEntry) == 16);

size_t entry_offset(size_t index) { return sizeof(RawHeader) + index * sizeof(RawEntry); }

uint64_t header_crc(Bytes page, size_t count) {
  return crc64(page.first(entry_offset(count)).subspan(offsetof(RawHeader, nonce)));
}

}  // namespace

uint64_t ring_pages_for(uint64_t device_bytes) {
  return std::min((device_bytes - ring_offset) / segment_bytes * segment_pages, ring_pages_max);
}

Buffer encode_anchor(const Anchor& anchor) { return seal_page(anchor_magic, anchor); }

std::optional<Anchor> decode_anchor(Bytes page) {
  const auto anchor = open_page<Anchor>(anchor_magic, page);
  if (!anchor || anchor->uuid == 0 || anchor->ring_pages < ring_pages_min ||
      anchor->ring_pages > ring_pages_max || anchor->ring_pages % segment_pages != 0)
    return std::nullopt;
  return anchor;
}

Buffer encode_progress(const Progress& progress) { return seal_page(progress_magic, progress); }

std::optional<Progress> decode_progress(Bytes page) {
  return open_page<Progress>(progress_magic, page);
}

void seal_record(const Record& record, uint64_t nonce, uint64_t confirmed) {
  const MutableBytes page = record.bytes.mutable_bytes().first(page_bytes);
  std::ranges::fill(page, std::byte{});
  for (size_t i = 0; i < record.pages.size(); i++) {
    const RawEntry entry{record.pages[i], crc64({record.content(i), page_bytes})};
    std::memcpy(page.data() + entry_offset(i), &entry, sizeof entry);
  }
  RawHeader raw{header_magic, 0, nonce, {record.position, confirmed, record.pages.size()}};
  std::memcpy(page.data(), &raw, sizeof raw);
  raw.crc = header_crc(page, record.pages.size());
  std::memcpy(page.data(), &raw, sizeof raw);
}

std::optional<Header> open_header(Bytes page, uint64_t nonce) {
  const auto raw = load<RawHeader>(page);
  if (raw.magic != header_magic || raw.nonce != nonce || raw.header.count == 0 ||
      raw.header.count > pages_that_fit(raw.header.position) ||
      raw.crc != header_crc(page, raw.header.count))
    return std::nullopt;
  return raw.header;
}

std::optional<Record> open_record(Bytes bytes, const Header& header) {
  Record record{header.position, {}, Buffer::copy_of(bytes.first((1 + header.count) * page_bytes))};
  for (size_t i = 0; i < header.count; i++) {
    const auto entry = load<RawEntry>(bytes.subspan(entry_offset(i)));
    if (entry.crc != crc64({record.content(i), page_bytes})) return std::nullopt;
    record.pages.push_back(entry.page);
  }
  return record;
}

}  // namespace sp::disk::journal

#include "backup/stores/part_index.h"

#include <fmt/format.h>

#include "platform/base/checksum.h"

namespace sp::stores {

namespace {

constexpr uint32_t skippable_magic = 0x184d2a5b;  // RFC 8878, 3.1.2
constexpr std::array<char, 8> index_magic = {'S', 'P', 'I', 'N', 'D', 'E', 'X', '1'};
constexpr uint32_t part_frames_max = 1U << 16;

struct SkippableHeader {
  uint32_t magic, size_bytes;
};
struct StoredFrame {
  uint64_t size_bytes, end, crc;
};
struct StoredExtent {
  uint64_t offset_and_kind, size;
};
struct IndexFooter {
  uint32_t frames, extents;
  uint64_t crc;  // of the label, and then of the index up to here
  std::array<char, 8> magic;
};
static_assert(sizeof(SkippableHeader) == 8 && sizeof(StoredFrame) == 24);
static_assert(sizeof(StoredExtent) == 16 && sizeof(IndexFooter) == index_footer_bytes);
constexpr size_t unchecked_bytes = sizeof(IndexFooter) - offsetof(IndexFooter, crc);

size_t index_bytes_for(size_t frames, size_t extents) {
  return sizeof(SkippableHeader) + frames * sizeof(StoredFrame) + extents * sizeof(StoredExtent) +
         sizeof(IndexFooter);
}

template <class T>
void append_struct(std::string& text, const T& value) {
  text += as_text(struct_bytes(value));
}

template <class T>
T take_struct(Bytes& bytes) {
  return load<T>(std::exchange(bytes, bytes.subspan(sizeof(T))));
}

// `begin`, `end`: what the part covers of the volume.
bool fits_part(const PartIndex& index, uint64_t begin, uint64_t end, uint64_t frame_bytes) {
  uint64_t reached = begin;
  for (const Frame& frame : index.frames) {
    if (frame.end < reached || frame.size_bytes > part_bytes_max) return false;
    reached = frame.end;
  }
  if (index.frames.empty() || reached != end ||
      index.frames.back().at + index.frames.back().size_bytes != frame_bytes)
    return false;
  reached = begin;
  for (const Extent& extent : index.extents) {
    if (extent.offset < reached || extent.offset >= end || extent.size > end - extent.offset ||
        extent.size == 0 || extent.size % limits::block_bytes != 0)
      return false;
    reached = extent.end();
  }
  return true;
}

}  // namespace

void append_extent(Extents& extents, const Extent& extent) {
  if (extent.size == 0) return;
  if (!extents.empty() && extents.back().kind == extent.kind &&
      extents.back().end() == extent.offset)
    extents.back().size += extent.size;
  else
    extents.push_back(extent);
}

std::string part_label(const std::string& identity, const PartName& part) {
  const std::string name = part.to_text();
  const std::string stem = name.substr(0, name.find('_', name.find('/')));
  std::string label;
  append_struct(label, SkippableHeader{skippable_magic, sizeof(uint64_t)});
  append_struct(label, crc64(as_bytes(fmt::format("{}/{}", identity, stem))));
  return label;
}

std::string encode_part_index(const PartIndex& index, std::string_view label) {
  const size_t size = index_bytes_for(index.frames.size(), index.extents.size());
  std::string text;
  append_struct(text, SkippableHeader{skippable_magic,
                                      static_cast<uint32_t>(size - sizeof(SkippableHeader))});
  for (const Frame& frame : index.frames)
    append_struct(text, StoredFrame{frame.size_bytes, frame.end, frame.crc});
  for (const Extent& extent : index.extents)
    append_struct(text, StoredExtent{extent.offset + (extent.kind == Extent::Kind::zeros ? 1 : 0),
                                     extent.size});
  append_struct(text, static_cast<uint32_t>(index.frames.size()));
  append_struct(text, static_cast<uint32_t>(index.extents.size()));
  append_struct(text, crc64(as_bytes(text), crc64(as_bytes(label))));
  append_struct(text, index_magic);
  return text;
}

size_t index_bytes_in(std::string_view tail) {
  if (tail.size() < sizeof(IndexFooter)) return 0;
  const auto footer = load<IndexFooter>(as_bytes(tail).last(sizeof(IndexFooter)));
  const bool is_footer = footer.magic == index_magic && footer.frames <= part_frames_max &&
                         footer.extents <= part_extents_max;
  return is_footer ? index_bytes_for(footer.frames, footer.extents) : 0;
}

Result<PartIndex> decode_part_index(std::string_view tail, const StoredSnapshot& snapshot,
                                    size_t part) {
  const PartName& name = snapshot.parts[part];
  const size_t size = index_bytes_in(tail);
  if (size == 0 || size > tail.size() || size > name.size_bytes)
    return Error(Code::damaged, "it has no index");
  Bytes rest = as_bytes(tail).last(size);
  const auto footer = load<IndexFooter>(rest.last(sizeof(IndexFooter)));
  const std::string label = part_label(snapshot.identity, name);
  if (crc64(rest.first(size - unchecked_bytes), crc64(as_bytes(label))) != footer.crc)
    return Error(Code::damaged, "its index has changed");
  take_struct<SkippableHeader>(rest);
  PartIndex index;
  for (uint64_t at = 0; index.frames.size() < footer.frames;) {
    const auto frame = take_struct<StoredFrame>(rest);
    index.frames.push_back({at, frame.size_bytes, frame.crc, frame.end});
    at += frame.size_bytes;
  }
  index.extents.reserve(footer.extents);
  while (index.extents.size() < footer.extents) {
    const auto extent = take_struct<StoredExtent>(rest);
    const uint64_t kind = extent.offset_and_kind % limits::block_bytes;
    if (kind > 1) return Error(Code::damaged, "its index has an unknown kind of range");
    index.extents.push_back({extent.offset_and_kind - kind, extent.size,
                             kind == 0 ? Extent::Kind::data : Extent::Kind::zeros});
  }
  if (!fits_part(index, snapshot.begin_of(part), name.end, name.size_bytes - size))
    return Error(Code::damaged, "its index does not describe it");
  return index;
}

}  // namespace sp::stores

// The index at the end of a part, by which a reader finds a block without downloading the part:
// sp-backup-format(5). zstd skips it. What is read from a store is checked like any foreign input.
// Pure; plain values.
#pragma once
#include "backup/stores/format.h"

namespace sp::stores {

// A part ends before its index has more extents.
constexpr size_t part_extents_max = 1U << 17;
constexpr size_t index_footer_bytes = 24, part_label_bytes = 16;

struct Extent {
  // `lost`: damage hides what the part says about this range. No stored index has that kind.
  enum class Kind : uint8_t { data, zeros, lost };
  uint64_t offset = 0, size = 0;
  Kind kind = Kind::data;
  uint64_t end() const { return offset + size; }
  bool operator==(const Extent&) const = default;
};
using Extents = std::vector<Extent>;                         // in rising order
void append_extent(Extents& extents, const Extent& extent);  // joins it to the last one if it can

// A zstd frame with whole records.
struct Frame {
  uint64_t at = 0, size_bytes = 0, crc = 0;  // in the part
  uint64_t end = 0;                          // the offset in the volume that it reaches
  bool operator==(const Frame&) const = default;
};

struct PartIndex {
  std::vector<Frame> frames;
  Extents extents;
};

// What a part begins with. It ties the content to the name, as the checksum of the index does.
std::string part_label(const std::string& identity, const PartName& part);
std::string encode_part_index(const PartIndex& index, std::string_view label);
// The size of the index at the end of these bytes. 0: there is none.
size_t index_bytes_in(std::string_view tail);
// `tail`: the end of the part, with the whole index. Code::damaged.
Result<PartIndex> decode_part_index(std::string_view tail, const StoredSnapshot& snapshot,
                                    size_t part);

}  // namespace sp::stores

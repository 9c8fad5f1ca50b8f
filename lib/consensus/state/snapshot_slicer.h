// SnapshotSlicer: makes the bytes of State::snapshot a few rows at a time, while commands go on
// being applied. The bytes are those of the moment when it was created: it keeps each row that
// changes later as it was then. Thread rule: one thread. The map outlives it.
#pragma once
#include <optional>
#include <vector>

#include "cluster/map/field_codec.h"
#include "consensus/state/rows_before.h"

namespace sp::state {

class SnapshotSlicer {
 public:
  // `expected_bytes` are reserved, so that no slice has to move all earlier ones.
  SnapshotSlicer(const map::Map& map, size_t expected_bytes);

  void changed(RowsBefore rows);  // after each command that was not refused
  // Goes through rows of about so many bytes. After the last one it returns the snapshot, once.
  std::optional<std::vector<std::byte>> next(size_t bytes);

 private:
  struct Slice;
  template <class Row>
  void add_rows(Slice& slice);

  const map::Map& map_;
  const uint64_t index_;
  const map::Cluster cluster_;
  std::map<map::Table, uint32_t> counts_;
  RowsBefore before_;
  std::vector<std::byte> bytes_;
  uint64_t crc_ = 0;  // of bytes_
  // Added fields follow in a tail, which takes a second pass (map::encode_whole).
  uint32_t tail_level_ = 0;
  bool in_tail_ = false;
  uint8_t table_ = 0;                            // that is next; 0: the pass has not begun
  std::optional<std::vector<std::byte>> after_;  // the last key of that table that was encoded
};

}  // namespace sp::state

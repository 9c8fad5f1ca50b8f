#include "consensus/state/snapshot_slicer.h"

#include <algorithm>

#include "platform/base/checksum.h"

namespace sp::state {

struct SnapshotSlicer::Slice {
  Slice(size_t most, uint32_t tail_level) : bytes_max(most), encoder(head, tail, tail_level) {}
  bool is_full() const { return head.size() + tail.size() >= bytes_max; }

  size_t bytes_max;
  Writer head, tail;
  map::Encoder encoder;
};

SnapshotSlicer::SnapshotSlicer(const map::Map& map, size_t expected_bytes)
    : map_(map), index_(map.index), cluster_(map.cluster) {
  map::for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    if (cluster_.feature_level >= map::Rows<Row>::level)
      counts_[map::Rows<Row>::table] = static_cast<uint32_t>(map::Rows<Row>::in(map).size());
  });
  bytes_.reserve(expected_bytes);
}

// Of a row that has changed before, the older form stays.
void SnapshotSlicer::changed(RowsBefore rows) {
  map::for_each_row_type(
      [&]<class Row>(std::type_identity<Row>) { before_.of<Row>().merge(rows.of<Row>()); });
}

template <class Row>
void SnapshotSlicer::add_rows(Slice& slice) {
  using Rows = map::Rows<Row>;
  if (static_cast<uint8_t>(Rows::table) != table_ || slice.is_full()) return;
  const auto count = counts_.find(Rows::table);
  if (count == counts_.end()) {
    ++table_;
    return;
  }
  const auto& rows = Rows::in(map_);
  const auto& changed = before_.of<Row>();
  const auto last = after_ ? map::decode_value<typename Rows::Key>(*after_) : std::nullopt;
  if (!last) slice.encoder.put(count->second);
  auto now = last ? rows.upper_bound(*last) : rows.begin();
  auto old = last ? changed.upper_bound(*last) : changed.begin();
  while (now != rows.end() || old != changed.end()) {
    const bool has_changed =
        old != changed.end() && (now == rows.end() || !(now->first < old->first));
    const auto& key = has_changed ? old->first : now->first;
    if (!has_changed)
      slice.encoder.put(now->second);
    else if (old->second)
      slice.encoder.put(*old->second);
    if (now != rows.end() && now->first == key) ++now;
    if (has_changed) ++old;
    if (!slice.is_full()) continue;
    after_ = map::encode_value(key);
    return;
  }
  ++table_;
  after_.reset();
}

std::optional<std::vector<std::byte>> SnapshotSlicer::next(size_t bytes) {
  Slice slice(bytes, in_tail_ ? tail_level_ : 0);
  if (table_ == 0) {
    slice.head.number(map::encode(map::Map(), false).front());  // the format of all maps
    if (in_tail_) slice.tail.number(tail_level_);
    slice.encoder.put(index_);
    slice.encoder.put(cluster_);
    table_ = static_cast<uint8_t>(map::Table::cluster) + 1;
  }
  map::for_each_row_type([&]<class Row>(std::type_identity<Row>) { add_rows<Row>(slice); });
  const Bytes made = in_tail_ ? slice.tail.view() : slice.head.view();
  bytes_.insert(bytes_.end(), made.begin(), made.end());
  crc_ = crc64(made, crc_);
  tail_level_ = std::max(tail_level_, slice.encoder.level_seen());
  if (table_ <= static_cast<uint8_t>(map::table_last)) return std::nullopt;
  if (tail_level_ != 0 && !std::exchange(in_tail_, true)) {
    table_ = 0;
    return std::nullopt;
  }
  const Bytes trailer = struct_bytes(crc_);
  bytes_.insert(bytes_.end(), trailer.begin(), trailer.end());
  return std::move(bytes_);
}

}  // namespace sp::state

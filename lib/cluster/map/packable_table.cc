#include "cluster/map/packable_table.h"

#include "cluster/map/field_codec.h"
#include "platform/base/assert.h"

namespace sp::map {

template <class Row>
Row PackableTable<Row>::decoded(VolumeId id) const {
  Row row;
  const bool is_whole = decode_into(packed_.at(id), row);
  SP_ASSERT(is_whole);
  return row;
}

template <class Row>
void PackableTable<Row>::unpack(VolumeId id) const {
  if (!packed_.contains(id)) return;
  rows_.emplace(id, decoded(id));
  packed_.erase(id);
}

template <class Row>
auto PackableTable<Row>::with_all() const -> Unpacked& {
  if (packed_.empty()) return rows_;
  for (auto id = packed_.next({}); id; id = packed_.next(id)) rows_.emplace(*id, decoded(*id));
  packed_ = {};
  return rows_;
}

template <class Row>
void PackableTable<Row>::pack(size_t rows_max) {
  for (size_t count = 0; count < rows_max && !rows_.empty(); ++count) {
    packed_.add(rows_.begin()->first, encode_value(rows_.begin()->second));
    rows_.erase(rows_.begin());
  }
}

template <class Row>
bool PackableTable<Row>::scan(std::optional<VolumeId> after,
                              const std::function<bool(const Row&)>& visit) const {
  auto row = after ? rows_.upper_bound(*after) : rows_.begin();
  auto packed_id = packed_.next(after);
  while (packed_id || row != rows_.end()) {
    if (packed_id && (row == rows_.end() || *packed_id < row->first)) {
      if (!visit(decoded(*packed_id))) return false;
      packed_id = packed_.next(packed_id);
    } else {
      if (!visit(row->second)) return false;
      ++row;
    }
  }
  return true;
}

template class PackableTable<Volume>;
template class PackableTable<Lineage>;

}  // namespace sp::map

// PackableTable: a table of the map that is used like a std::map, and that can keep rows encoded.
// A server needs all rows for the copy of the state on its disks, but looks at few of them.
//
// Each row is either packed or unpacked. Only pack() packs rows, and whatever returns a row unpacks
// it first. So no result depends on which rows are packed. References stay valid until pack().
//
// Thread rule: a table with packed rows belongs to one thread, because reading changes it.
#pragma once
#include <functional>
#include <map>
#include <type_traits>
#include <utility>

#include "cluster/map/packed_rows.h"

namespace sp::map {

template <class Row>
class PackableTable {
 public:
  using Unpacked = std::map<VolumeId, Row>;
  using key_type = VolumeId;  // NOLINT(readability-identifier-naming): as in std::map

  // These unpack nothing.
  bool empty() const { return rows_.empty() && packed_.empty(); }
  size_t size() const { return rows_.size() + packed_.size(); }
  bool contains(VolumeId id) const { return rows_.contains(id) || packed_.contains(id); }
  size_t count(VolumeId id) const { return contains(id) ? 1 : 0; }
  size_t erase(VolumeId id) { return packed_.erase(id) ? 1 : rows_.erase(id); }
  void clear() { *this = {}; }
  auto end() { return rows_.end(); }
  auto end() const { return rows_.cend(); }
  // Visits the rows above `after`, or all, by ascending id until `visit` returns false. Returns
  // false if it did. `visit` must not use this table.
  bool scan(std::optional<VolumeId> after, const std::function<bool(const Row&)>& visit) const;

  // These unpack one row. Do not advance the result of find(): it would skip packed rows.
  auto find(VolumeId id) { return with(id).find(id); }
  auto find(VolumeId id) const { return std::as_const(with(id)).find(id); }
  Row& at(VolumeId id) { return with(id).at(id); }
  const Row& at(VolumeId id) const { return with(id).at(id); }
  Row& operator[](VolumeId id) { return with(id)[id]; }
  void insert_or_assign(VolumeId id, Row row) { (*this)[id] = std::move(row); }
  void emplace_hint(typename Unpacked::const_iterator hint, VolumeId id, Row row) {
    with(id).emplace_hint(hint, id, std::move(row));
  }

  // These unpack all rows. Code that runs in servers uses scan() instead.
  auto begin() { return with_all().begin(); }
  auto begin() const { return with_all().cbegin(); }
  auto rbegin() const { return with_all().crbegin(); }
  auto rend() const { return with_all().crend(); }
  auto lower_bound(VolumeId id) const { return std::as_const(with_all()).lower_bound(id); }
  auto upper_bound(VolumeId id) const { return std::as_const(with_all()).upper_bound(id); }

  void pack(size_t rows_max);
  const Unpacked& unpacked() const { return rows_; }
  const PackedRows& packed() const { return packed_; }

 private:
  Unpacked& with(VolumeId id) const {
    if (!packed_.empty()) unpack(id);
    return rows_;
  }
  Unpacked& with_all() const;
  void unpack(VolumeId id) const;
  Row decoded(VolumeId id) const;

  mutable Unpacked rows_;
  mutable PackedRows packed_;
};

// PackableTable::scan() for either kind of table.
template <class Row, class Visit>
bool scan_rows(const PackableTable<Row>& rows, std::optional<VolumeId> after, const Visit& visit) {
  return rows.scan(after, visit);
}

template <class Key, class Row, class Visit>
bool scan_rows(const std::map<Key, Row>& rows,
               const std::optional<std::type_identity_t<Key>>& after, const Visit& visit) {
  for (auto at = after ? rows.upper_bound(*after) : rows.begin(); at != rows.end(); ++at)
    if (!visit(at->second)) return false;
  return true;
}

}  // namespace sp::map

// Erasure coding: which allocation groups code what has become quiet, and on which disks. Row types
// like those in map/map.h, and their commands, from feature level 8 on. See sp-erasure(7).
//
// Each k disk sets of a group that follow each other are a *band*. It has k + 2 *columns*: column
// q < k holds the coded blocks of the band's set q, whole, and belongs on the disk that leads that
// set; columns k and k + 1 hold parity. No row is about an object: stripe/names.h has the rest.
#pragma once
#include <concepts>
#include <cstdint>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_coding = 8;
constexpr uint32_t parity_columns = 2, data_columns_max = 8;
constexpr uint32_t coded_sets_max = 1u << 14;  // of one group
constexpr uint64_t coding_after_ms = uint64_t{24} * 3600 * 1000;
constexpr uint64_t coding_bytes_per_second = 100u << 20;

struct Coding {
  GroupId group = 0;
  uint8_t data = 0;               // k: 2, 4 or 8
  uint64_t after_ms = 0;          // so long an object has not changed before it is coded
  uint64_t bytes_per_second = 0;  // that each server codes, or brings back to copies; 0: paused
  uint64_t made = 0;              // never 0, and higher than of each earlier row of the group
  // While it is being undone: a fresh id among those of layers, which primaries report as empty
  // as they do merged ones. SpliceLayers with it removes this row and the bands.
  VolumeId ending = 0;
  // So many of the sets that are split next (map/split.h) are brought back to copies. `thawing` is
  // for them what `ending` is for all. SpliceLayers with it sets `thawed`.
  uint32_t thawing_sets = 0;
  VolumeId thawing = 0;
  bool thawed = false;
};

inline void stop_thawing(Coding& coding) {
  coding.thawing_sets = 0;
  coding.thawing = 0;
  coding.thawed = false;
}

// The id that primaries are to report as empty; 0: none.
inline VolumeId awaited_empty(const Coding& coding) {
  if (coding.ending != 0) return coding.ending;
  return coding.thawed ? 0 : coding.thawing;
}

struct Band {
  SetId id;               // group, and its number j: it has the sets kj to kj + k - 1
  uint64_t revision = 0;  // rises with each change of the row, and from one Coding to the next
  // By position. They hold every stripe that is needed. 0: lost.
  std::vector<DiskId> columns;
  // Where they belong; one that differs is being filled. 0: there is no disk for it.
  std::vector<DiskId> wanted;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Coding>
void fields(V& v, R& row) {
  v("allocation_group", row.group);
  v("data", row.data);
  v("after_ms", row.after_ms);
  v("bytes_per_second", row.bytes_per_second);
  v("made", row.made);
  v("ending", row.ending);
  v.since(9, "thawing_sets", row.thawing_sets);
  v.since(9, "thawing", row.thawing);
  v.since(9, "thawed", row.thawed);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Band>
void fields(V& v, R& row) {
  v("allocation_group", row.id.group);
  v("band", row.id.index);
  v("revision", row.revision);
  v("columns", row.columns);
  v("wanted", row.wanted);
}

// `data` 0 begins to undo it. While that goes on the same scheme may be taken up again; another
// one is refused until the rows are gone.
struct SetCoding {
  GroupId group = 0;
  uint8_t data = 0;
  uint64_t after_ms = coding_after_ms;
  uint64_t bytes_per_second = coding_bytes_per_second;
};
// By the server of the wanted disk: it holds all that can be had of the column. Stale when the row
// has changed in any way since.
struct ColumnFilled {
  SetId band;
  uint64_t revision = 0;
  uint8_t position = 0;
  DiskId disk = 0;
};

// One column of one band.
struct Column {
  SetId band;
  uint8_t position = 0;
  auto operator<=>(const Column&) const = default;
};

constexpr Column column_of_set(SetId set, uint32_t k) {
  return {{set.group, static_cast<uint16_t>(set.index / k)}, static_cast<uint8_t>(set.index % k)};
}
constexpr SetId set_of_band(SetId band, uint32_t k, uint32_t position) {
  return {band.group, static_cast<uint16_t>(band.index * k + position)};
}

// A store keeps a column as a set of its own, which the map has no DiskSet for. Its SetRecord has k
// as its epoch, and Coding::made as complete_to.
constexpr uint16_t column_bit = 0x8000;
constexpr bool is_column(SetId stored) { return (stored.index & column_bit) != 0; }
constexpr SetId stored_as(Column column, uint32_t k) {
  const uint32_t number = column.band.index * (k + parity_columns) + column.position;
  return {column.band.group, static_cast<uint16_t>(column_bit | number)};
}
constexpr Column column_stored_as(SetId stored, uint32_t k) {
  const uint32_t number = stored.index & (column_bit - 1u), width = k + parity_columns;
  return {{stored.group, static_cast<uint16_t>(number / width)},
          static_cast<uint8_t>(number % width)};
}

}  // namespace sp::map

// The row types seen generically: one description per row type of its table, key and place in the
// Map, beside its list of fields (map/fields.h).
#pragma once
#include <utility>
#include <variant>

#include "cluster/map/fields.h"

namespace sp::map {

// Rows<Row>: what tables.def says of the table, and where its rows are.
template <class Row>
struct Rows;

template <>
struct Rows<Cluster> {
  using Key = std::monostate;
  static constexpr Table table = Table::cluster;
  static constexpr const char* name = "cluster";
  static constexpr int key_columns = 1;
  static Key key(const Cluster&) { return {}; }
};

using AttachmentKey = std::pair<VolumeId, ClientId>;

// Volumes, sets, attachments and names are bounded by the state; in a decoder by the bytes given.
constexpr uint32_t many_rows = uint32_t{1} << 27;

#define SP_TABLE(NAME, NUMBER, LEVEL, ROW, MEMBER, COUNT_MAX, KEY_COLUMNS, KEY) \
  template <>                                                                   \
  struct Rows<ROW> {                                                            \
    using Key = decltype(Map::MEMBER)::key_type;                                \
    static constexpr Table table = Table::NAME;                                 \
    static constexpr const char* name = #MEMBER;                                \
    static constexpr uint32_t level = LEVEL;                                    \
    static constexpr uint32_t count_max = COUNT_MAX;                            \
    static constexpr int key_columns = KEY_COLUMNS;                             \
    static Key key(const ROW& row) { return KEY; }                              \
    static auto& in(Map& map) { return map.MEMBER; }                            \
    static const auto& in(const Map& map) { return map.MEMBER; }                \
  };
#include "cluster/map/tables.def"
#undef SP_TABLE

// Calls f(std::type_identity<Row>{}) for every row type that has a table, in the order of
// Table. Cluster is not among them.
template <class F>
void for_each_row_type(F&& f) {
#define SP_TABLE(NAME, NUMBER, LEVEL, ROW, ...) f(std::type_identity<ROW>{});
#include "cluster/map/tables.def"
#undef SP_TABLE
}

// The row as a change: how it goes over the wire and what its hash is of.
template <class Row>
Change to_change(const Row& row);  // the row as it is now
template <class Row>
Change to_removal(const typename Rows<Row>::Key& key);  // the row is gone

}  // namespace sp::map

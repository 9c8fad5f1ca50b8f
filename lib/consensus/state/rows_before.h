// RowsBefore: rows of the map as they were before they were changed, by table and key. A row that
// did not exist is there without a value. A plain value.
#pragma once
#include <map>
#include <optional>

#include "cluster/map/rows.h"

namespace sp::state {

class RowsBefore {
 public:
  template <class Row>
  using Table = std::map<typename map::Rows<Row>::Key, std::optional<Row>>;

  template <class Row>
  Table<Row>& of() {
    return static_cast<Slot<Row>&>(slots_).rows;
  }
  template <class Row>
  const Table<Row>& of() const {
    return static_cast<const Slot<Row>&>(slots_).rows;
  }

 private:
  // A struct per row type: several have the same key type.
  template <class Row>
  struct Slot {
    Table<Row> rows;
  };
  struct NoSlot {};
  struct Slots : NoSlot
#define SP_TABLE(NAME, NUMBER, LEVEL, ROW, ...) , Slot<map::ROW>
#include "cluster/map/tables.def"
#undef SP_TABLE
  {
  };

  Slots slots_;
};

}  // namespace sp::state

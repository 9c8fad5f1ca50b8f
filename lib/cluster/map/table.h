// The tables of the map by their numbers, which the wire, snapshots and content hashes carry: they
// never change.
#pragma once
#include <cstdint>

namespace sp::map {

enum class Table : uint8_t {
  cluster = 1,
#define SP_TABLE(NAME, NUMBER, ...) NAME = (NUMBER),
#include "cluster/map/tables.def"
#undef SP_TABLE
};

constexpr Table table_last = [] {
  Table last = Table::cluster;
#define SP_TABLE(NAME, ...) last = Table::NAME;
#include "cluster/map/tables.def"
#undef SP_TABLE
  return last;
}();

}  // namespace sp::map

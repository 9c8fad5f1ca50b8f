// Eras: the past of the agreed state, by which a disk is told that comes out of another one. A row
// type like those in map/map.h, from feature level 8 on.
//
// Each leading beacon begins an era before it admits anything else, with a number drawn at random.
// A disk keeps a Mark of the newest state that it served under (disk/state_copy.h). Where that mark
// lies in the past of the cluster's state, the disk belongs to it. Otherwise the cluster was made
// anew with the same id, or its state was put back from an older day: then numbers of sets, layers
// and epochs mean something else on the disk, and it must not serve.
//
// The incarnation counts how often the state was rebuilt out of what was left of it.
#pragma once
#include <concepts>
#include <cstdint>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

struct Map;

constexpr uint32_t level_of_eras = 8, level_of_unwritten_layers = 10;
constexpr uint32_t eras_max = 4096;  // the oldest go

struct Era {
  uint32_t number = 0;  // counts from 1
  uint64_t id = 0;      // drawn at random
  uint64_t index = 0;   // the last one of the map before it
  uint32_t incarnation = 1;
  int64_t begun_ms = 0;
  // Not 0: a rebuild began the era. It read all copies of all disk sets, and found no data in this
  // layer or a later one. So the snapshots that it has lost took no write with them.
  VolumeId unwritten_from = 0;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Era>
void fields(V& v, R& row) {
  v("number", row.number);
  v.hex("id", row.id);
  v("map_index", row.index);
  v("incarnation", row.incarnation);
  v("begun_ms", row.begun_ms);
  v.since(level_of_unwritten_layers, "unwritten_from", row.unwritten_from);
}

// A moment of an agreed state.
struct Mark {
  uint32_t incarnation = 0;  // 0: not known; the disk has served under no state with eras
  uint32_t era = 0;          // 0: before the first one
  uint64_t era_id = 0;
  uint64_t index = 0;
  bool operator==(const Mark&) const = default;
};

Mark mark_of(const Map& map);

enum class Kinship : uint8_t {
  past = 1,  // the map has been there
  ahead,     // not yet; when it stays so, the map is that of an older day
  foreign,   // it never was and never will be
};
Kinship kinship(const Map& map, const Mark& mark);

// By the beacon that leads, first of all.
struct BeginEra {
  uint64_t id = 0;
  int64_t begun_ms = 0;
};

}  // namespace sp::map

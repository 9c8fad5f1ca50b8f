// Trims: what lies behind the end of a volume that has become smaller is given back, and only then
// may the volume grow again: so nobody ever sees it. Row type like those in map/map.h, from feature
// level 6 on.
//
// The primaries of the volume's sets discard it (upkeep/trimmer.h), and say when nothing is left,
// as they do of merged layers: a trim has an id of its own among those of layers, and goes as they
// do (SpliceLayers). Snapshots keep what they have: it is the volume alone that loses it.
#pragma once
#include <concepts>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

struct Trim {
  VolumeId volume = 0;
  VolumeId id = 0;  // another one each time that the volume becomes smaller
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Trim>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("id", row.id);
}

}  // namespace sp::map

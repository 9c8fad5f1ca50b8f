#include "cluster/map/era.h"

#include "cluster/map/map.h"
#include "platform/base/planted.h"

namespace sp::map {

Mark mark_of(const Map& map) {
  Mark mark;
  mark.incarnation = map.cluster.incarnation;
  mark.index = map.index;
  if (map.eras.empty()) return mark;
  mark.era = map.eras.rbegin()->first;
  mark.era_id = map.eras.rbegin()->second.id;
  return mark;
}

Kinship kinship(const Map& map, const Mark& mark) {
  if (SP_PLANTED_BUG(map_knows_every_mark)) return Kinship::past;
  // A rebuild that takes in a disk which an earlier one left out repeats the era of its mark, under
  // a new number and with the index of that mark (rescue/rebuild/left_out.h).
  for (auto at = map.eras.upper_bound(mark.era); at != map.eras.end(); ++at)
    if (const Era& era = at->second; era.id == mark.era_id && era.index == mark.index &&
                                     era.incarnation == mark.incarnation && mark.era != 0)
      return Kinship::past;
  const auto next = map.eras.upper_bound(mark.era);
  // Eras that are forgotten were before the oldest that is known.
  const bool forgotten = !map.eras.empty() && mark.era < map.eras.begin()->first && mark.era != 0;
  if (!forgotten && mark.era != 0) {
    const auto own = map.eras.find(mark.era);
    if (own == map.eras.end()) return Kinship::ahead;
    if (own->second.id != mark.era_id) return Kinship::foreign;
  }
  if (next != map.eras.end())
    return mark.index <= next->second.index ? Kinship::past : Kinship::foreign;
  return mark.index <= map.index ? Kinship::past : Kinship::ahead;
}

}  // namespace sp::map

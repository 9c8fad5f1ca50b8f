#include "cluster/map/move.h"

#include "cluster/map/map.h"

namespace sp::map {

const Move* move_that_needs(const Map& map, VolumeId volume) {
  for (const auto& [id, move] : map.moves) {
    if (move.copy == volume || move.snapshot == volume || move.next == volume) return &move;
  }
  return nullptr;
}

bool is_switched(const Map& map, VolumeId volume) {
  const auto found = map.moves.find(volume);
  return found != map.moves.end() && found->second.phase == MovePhase::switched;
}

}  // namespace sp::map

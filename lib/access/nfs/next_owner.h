// To whom a share goes that its owner cannot serve. Pure.
#pragma once
#include <algorithm>
#include <vector>

#include "cluster/map/target_rules.h"

namespace sp::share {

// The services take turns, so the share reaches each of them. The one with the fewest shares would
// be another that cannot serve any. 0: the cluster chooses.
inline ClientId next_owner(const map::Map& map, VolumeId volume) {
  const ClientId owner = map::owner_of(map, volume);
  std::vector<ClientId> others = map::possible_owners(map, volume);
  std::erase(others, owner);
  if (others.empty()) return 0;
  std::ranges::sort(others);
  const auto next = std::ranges::upper_bound(others, owner);
  return next != others.end() ? *next : others.front();
}

}  // namespace sp::share

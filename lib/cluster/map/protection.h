// Protection: how well a place keeps data, by the disks that it really has. Pure; plain values.
#pragma once
#include <concepts>
#include <string>
#include <type_traits>

#include "cluster/map/map.h"

namespace sp::map {

// Each figure is that of the worst disk set. A stripe counts as one copy more than it may lose.
struct Protection {
  uint32_t copies = 0;
  uint32_t fault_sets = 0;  // that these copies are in
  uint32_t min_copies = 0;
  uint32_t acting = 0;        // the copies that are in sync now
  bool is_encrypted = false;  // all of each disk

  auto operator<=>(const Protection&) const = default;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Protection>
void fields(V& v, R& row) {
  v("copies", row.copies);
  v("fault_sets", row.fault_sets);
  v("min_copies", row.min_copies);
  v("acting", row.acting);
  v("encrypted", row.is_encrypted);
}

Protection protection_of(const Map& map, GroupId group);
// What data that goes from one place to the other would have: "1 copy instead of 3". Empty: nothing
// is weaker. `acting` does not count, because it recovers.
std::string weakening(const Protection& from, const Protection& to);

}  // namespace sp::map

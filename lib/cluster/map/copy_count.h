// A change of the number of copies of a template that is in service. Pure.
//
// Added copies are filled like those of a rebuild. Meanwhile Template::min_copies_next is not 0,
// and min_copies does not rise, so no write waits for them.
#pragma once
#include <optional>
#include <string>

#include "cluster/map/map.h"
#include "cluster/map/placement.h"

namespace sp::map {

constexpr uint32_t level_of_copy_changes = 12;

constexpr bool is_getting_copies(const Template& row) { return row.min_copies_next != 0; }

// The row with these copies. Unless `min_copies` is given, it stays as far as the copies allow, but
// it is to become 2 on the way to three or more copies.
Template with_copies(const Map& map, Template row, uint8_t copies,
                     std::optional<uint8_t> min_copies);

// Why the template of the map may not get this other number of copies now; empty: it may.
std::string why_not_copies(const Map& map, const Template& row, uint32_t copies);

// Whether each set has all its copies, and could lose a fault set under min_copies_next. The search
// begins at the set with this index.
bool has_added_copies(const Map& map, const Template& row, uint32_t first_index);

// Shortens each list of `request.current` that has more disks than copies are wanted. Complete
// copies stay, and the fullest disks lose most. True: the lists were those of another number.
bool fit_to_copies(const Map& map, PlacementRequest& request);

}  // namespace sp::map

// Whose a disk's number is. Pure.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

// From this feature level on a number that a disk of another node has stays with it while that disk
// is merely away, and a disk that is up somewhere is not taken from there by a copy of it.
constexpr uint32_t level_of_firm_numbers = 8;

// Whether the disk that this server has may be the one of its number. Otherwise it waits until the
// other one has failed or is forgotten.
bool may_stand_for(const Map& map, ServiceId server, const Disk& seen);

// In the text of a failure, the commands that format the disk follow these words. The map stores
// them and each release looks for them, so they never change.
constexpr std::string_view advice_to_format =
    ". Make it anew while its peers serve (sp-status), and it is filled from them: ";
// That text for people. It has a warning instead of the advice if some data is available on no
// other disk.
std::string with_safe_advice(const Map& map, DiskId disk, std::string failure);

}  // namespace sp::map

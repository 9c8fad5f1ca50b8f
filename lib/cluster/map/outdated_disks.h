// Disks with damaged metadata whose data has no better copy in service. Such a disk stays down
// until one returns, or until an administrator accepts what is left (AcceptOutdated). Pure.
#pragma once
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

constexpr uint32_t level_of_outdated_disks = 11;

// The running server of the disk has said so.
bool is_outdated(const Map& map, DiskId disk);
// The set waits for an outdated disk, and for no other disk, which might have all of its data.
bool needs_acceptance(const Map& map, const DiskSet& set);
// The rest of base has reported damaged metadata, whether or not its servers still run.
bool is_last_intact_copy(const Map& map, const DiskSet& set, DiskId disk);
// The outdated disks for which AcceptOutdated would change something.
std::vector<DiskId> disks_to_accept(const Map& map);
// A band of the disk cannot be read without it.
bool has_needed_column(const Map& map, DiskId disk);
// For Loss::sources: the target outside base, then `kept`, then the rest of base. Those before
// `kept` are stale, unless their copy was complete until damage. Such a disk may have left base
// for a copy whose own damage showed later.
std::vector<DiskId> sources_of(const DiskSet& set, DiskId kept);
// See Loss::sources.
bool is_accepted_source(const Map& map, SetId set, DiskId disk);

}  // namespace sp::map

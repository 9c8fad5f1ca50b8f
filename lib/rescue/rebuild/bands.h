// Bands (map/coding.h) of a state that is rebuilt: they follow the disks where these know better.
// Pure.
//
// The state may be older than the disks. Servers remove columns that their row does not name, and
// read no notes in a group without a Coding. So:
//  - Columns that were made after the state bring their Coding back, paused. Those of an earlier
//    life do not count.
//  - Of the disks that have once had all of a column, the one with the newest stripe lacks nothing:
//    the numbers of a band rise. It becomes the column. One that is being filled never does.
//  - A column whose disk is here without it becomes 0. Of a disk that is not here the state is
//    believed; another disk that claims the column then stays beside it, as the wanted one.
// Where that would leave stripes without k columns although other disks may have them, it refuses.
#pragma once
#include <map>
#include <vector>

#include "rescue/rebuild/rebuild.h"

namespace sp::rescue {

// `map`: with its sets as they were found, and the index at which it goes on; that may rise.
// `found_index`: the one that it had. `here`: the disks that it knows, among `sources`.
Result<std::vector<Remark>> follow_columns(map::Map& map, uint64_t found_index,
                                           const std::map<DiskId, const Source*>& here,
                                           const std::vector<Source>& sources, int64_t now_ms);

// The first few, and how many more.
std::string listed(const std::vector<std::string>& names);

}  // namespace sp::rescue

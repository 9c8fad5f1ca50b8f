// What bands (map/coding.h) stand, and how they change. Pure.
//
// Invariants, checked after every command by tests/unit/consensus/state/coding_test.cc:
//  1. Each band has k columns that are not 0, but after a loss that an administrator has accepted.
//  2. A disk enters `columns` when the band is made, and else by ColumnFilled alone.
//  3. The target of set q begins with wanted[q], or with columns[q] while that serves and moves.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

const Coding* coding_of(const Map& map, GroupId group);  // null: it has none
const Band* band_of(const Map& map, SetId band);

std::string scheme_text(uint32_t data);  // "4+2"
std::string band_text(SetId band);       // "band 4.17"

// Why the group cannot be coded with k = `data`, and what to do, for people; empty: it can.
std::string why_not_scheme(const Map& map, GroupId group, uint32_t data);
// In how many fault sets the group's template has disks that may get columns.
uint32_t fault_sets_for_columns(const Map& map, GroupId group);

// Why no stripe may be begun in the band, and no copy be given back, for people; empty: they may.
// Each column is where it is wanted, serves, and has a fault set of its own.
std::string why_not_whole(const Map& map, const Band& band);

inline uint32_t data_columns(const Band& band) {
  return static_cast<uint32_t>(band.columns.size()) - parity_columns;
}
uint32_t columns_serving(const Map& map, const Band& band);
// How many more fault sets may fail now, whichever they are, with k columns still serving: 2 when
// all is well. -1: fewer than k serve, so what is coded on the others cannot be read.
int losses_left(const Map& map, const Band& band);

// Those that the disk holds or is being filled with. It is not empty before they have gone.
std::vector<Column> columns_on(const Map& map, DiskId disk);
// The bands that would have fewer than k columns if this disk never came back.
std::vector<SetId> bands_lost_with(const Map& map, DiskId disk);

// What the row gets when the next command changes it: that command's index.
uint64_t next_revision(const Map& map, const Band& band);
// The column that has to leave a fault set before this one may arrive there; -1: none. So a move
// never puts two columns into one fault set, unless each waits for the other.
int column_in_the_way(const Map& map, const Band& band, uint32_t position);

// The target that the set gets once its column is where it is wanted; its own where none moves.
std::vector<DiskId> final_target(const Map& map, const DiskSet& set);
// What the set has meanwhile, if that is to be `target`: it stays with the leader that has its
// column, so that reads stay on one disk.
std::vector<DiskId> target_meanwhile(const Map& map, const DiskSet& set,
                                     std::vector<DiskId> target);
// Whether balancing has to leave this copy of the set where it is; 0 is the leader's.
bool is_bound_to_column(const Map& map, SetId set, size_t place);

}  // namespace sp::map

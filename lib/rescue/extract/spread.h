// Spread: which objects a layer has, and on which disk sets, by what the disks store under its ids.
// Where an object's note lies depends on the number of sets (stripe/names.h): when no state tells
// that, it is the number under which the notes lead to the columns. Pure.
#pragma once
#include <map>
#include <vector>

#include "rescue/extract/disks.h"

namespace sp::bare {

struct Sighting {  // of an object of a store, whatever its kind; of notes, one for each block
  ObjectId object;
  SetId set;
  uint16_t block = 0;
};

struct Spread {
  uint32_t set_count = 1;
  std::map<uint32_t, SetId> objects;  // by index
  uint64_t end_bytes() const;         // behind the last one
};

// `seen`: of one layer, or of layers that stand on each other.
Spread spread_of(const Disks& disks, const std::vector<Sighting>& seen);

}  // namespace sp::bare

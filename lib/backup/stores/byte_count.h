// Keeps the care::StoreBytes of a store in line with its points. A point counts for the owner that
// it was uploaded with. Thread rule: one reactor. The caller holds the lock "upkeep" of the store.
#pragma once
#include "backup/sites/home.h"
#include "backup/stores/catalogue.h"

namespace sp::stores {

// `index` is that of this cluster. If points were only added since the last count, only their files
// are read.
Task<Status> count_bytes(sites::Home& home, std::string store, Index& index);
// The same from a catalogue that has read all points of this cluster. Some may be deleted since.
Task<Status> count_bytes(sites::Home& home, std::string store, Catalogue& catalogue);

}  // namespace sp::stores

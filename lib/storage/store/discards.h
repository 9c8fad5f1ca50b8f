// The discards that a store remembers, for those who merge damaged copies (store/damage.h).
#pragma once
#include <vector>

#include "storage/store/store.h"

namespace sp::store {

// Decided ones, ascending by block. A newer write may have followed.
std::vector<WriteRecord> known_discards(const Store& store, ObjectId id);

}  // namespace sp::store

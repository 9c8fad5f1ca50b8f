// How a store was left the last time.
#pragma once
#include "storage/store/store.h"

namespace sp::store {

// Its saved index had all that the log has when it was opened: its server had ended in order. For a
// store made by Store::open.
bool closed_in_order(const Store& store);

}  // namespace sp::store

// The volumes and snapshots that a list has.
#pragma once
#include "api/calls/list_filter.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

enum class Listed { volumes, snapshots, both };
using ListedRows = std::vector<const map::Volume*>;  // by id; valid until the next wait

// Those that fit the filter and that the caller sees. What does not exist gives no rows, because
// another member may have it. Code::invalid if the name of the machine fits several.
Result<ListedRows> listed_rows(Context& context, Listed kind, const ListFilter& filter);

}  // namespace sp::mgmt

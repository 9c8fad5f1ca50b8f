// The ranges of a snapshot that hold data, or that differ from another snapshot, page by page.
//
// Copying the ranges onto the other snapshot, which is cut or extended with zeros to the same size,
// gives this snapshot. So a discard is a range, and zeros behind the end of the other one are none.
// Thread rule: one reactor.
#pragma once
#include "access/client/inventory.h"
#include "api/calls/snapshots.h"
#include "platform/base/task.h"

namespace sp::mgmt {

struct RangeQuery {
  VolumeId since = 0;             // the other snapshot, or 0
  uint64_t since_bytes = 0;       // its size
  size_t ranges_enough = 16384;   // the page ends with the object in which it reaches these
  uint32_t objects_max = 65'536;  // that one page covers
};

// Adds to `page` from `page.next` on, which must be a whole block before `page.size`. The page is
// valid at each wait, so the caller may cancel the task and use what it has. Errors are those of
// the inventory.
Task<Status> fill_range_page(client::Inventory& inventory, RangeQuery query,
                             api::SnapshotRanges& page);

}  // namespace sp::mgmt

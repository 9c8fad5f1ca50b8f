// The call that lists the allocated or changed ranges of a snapshot.
#include <algorithm>

#include "api/calls/snapshots.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/range_pages.h"
#include "mgmt/requests/snapshot_inventory.h"

namespace sp::mgmt {

namespace {

constexpr auto range_page_time_max = std::chrono::seconds(10);

Reply snapshot_ranges(Context& context, api::SpSnapshotRanges request) {
  SP_CO_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  RangeQuery query;
  if (!request.since.empty()) {
    SP_CO_TRY(const map::Volume* const other, context.snapshot(request.since));
    query = {.since = other->id, .since_bytes = other->end()};
  }
  const uint64_t start = request.start / limits::block_bytes * limits::block_bytes;
  api::SnapshotRanges page{.size = snapshot->end(), .next = std::min(start, snapshot->end())};
  if (page.next == page.size) co_return api::encode(page);
  if (context.core().options.servers == nullptr)
    co_return error_named(names::not_supported, "this service has no connections to servers");
  SP_CO_CHECK(context.check_may_wait());

  SnapshotInventory inventory(context.core(), snapshot->id);
  Task<Status> filling = fill_range_page(inventory, query, page);
  // Through Context::wait, so that the request counts as one that waits.
  filling.when_done([core = &context.core()] { core->check_conditions(); });
  SP_AWAIT_CHECK(context.wait([&filling] { return filling.is_done(); }, range_page_time_max));
  if (filling.is_done()) SP_CO_CHECK(filling.take());
  if (page.next == start)
    co_return Error(Code::transient, "a disk set of the snapshot does not answer: see sp-status");
  co_return api::encode(std::move(page));
}

}  // namespace

CallRows snapshot_range_calls() { return {snapshot_ranges}; }

}  // namespace sp::mgmt

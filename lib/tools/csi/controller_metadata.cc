// The calls of the service SnapshotMetadata: the ranges of a snapshot that hold data, or that
// differ from another snapshot. One page of the cluster's answer is in memory at a time.
#include <fmt/format.h>

#include "api/calls/snapshots.h"
#include "platform/base/reason.h"
#include "tools/csi/controller.h"

namespace sp::csi {

namespace {

constexpr int extents_per_answer_max = 4096;

struct RangeWish {
  const Row* base = nullptr;  // null: all that holds data
  int64_t start_bytes = 0;
  int32_t extents_max = 0;  // of one answer; 0: any
};

// A page without ranges gets an answer too. It tells the size, and finds a caller that has gone.
Status send_page(const api::SnapshotRanges& page, int extents_max,
                 const Sender<pb::Extents>& send) {
  pb::Extents answer;
  answer.set_style(pb::Extents::VARIABLE_LENGTH);
  answer.set_capacity_bytes(static_cast<int64_t>(page.size));
  for (const api::SnapshotRanges::Range& range : page.ranges) {
    if (answer.extents_size() == extents_max) {
      SP_CHECK(send(answer));
      answer.clear_extents();
    }
    pb::Extents::Extent& extent = *answer.add_extents();
    extent.set_offset(static_cast<int64_t>(range.offset));
    extent.set_bytes(static_cast<int64_t>(range.size));
  }
  return send(answer);
}

Result<api::SnapshotRanges> fetch_page(Cluster& cluster, const Row& snapshot,
                                       const api::SpSnapshotRanges& request) {
  const std::lock_guard turn(cluster.range_turns[snapshot.id % cluster.range_turns.size()]);
  return cluster.call_anywhere<api::SnapshotRanges>(request);
}

Status send_ranges(Cluster& cluster, const Row& snapshot, const RangeWish& wish,
                   const Sender<pb::Extents>& send) {
  if (wish.extents_max < 0) return Error(Code::invalid, "max_results cannot be negative");
  if (wish.start_bytes < 0 || static_cast<uint64_t>(wish.start_bytes) > snapshot.size_bytes)
    return Error(Code::invalid,
                 fmt::format("the starting offset must be 0 to {}", snapshot.size_bytes))
        .because(Reason::too_large);
  const bool is_limited = wish.extents_max > 0 && wish.extents_max < extents_per_answer_max;
  // By their global ids, because another snapshot may get a name between two pages.
  api::SpSnapshotRanges request{.snapshot = "~" + snapshot.global_id,
                                .since = wish.base == nullptr ? "" : "~" + wish.base->global_id,
                                .start = static_cast<uint64_t>(wish.start_bytes)};
  for (;;) {
    SP_TRY(const api::SnapshotRanges page, fetch_page(cluster, snapshot, request));
    SP_CHECK(send_page(page, is_limited ? wish.extents_max : extents_per_answer_max, send));
    if (page.next == page.size) return {};
    request.start = page.next;
  }
}

Status send_allocated(Cluster& cluster, const pb::GetAllocated& request,
                      const Sender<pb::Extents>& send) {
  SP_TRY(const Row snapshot, cluster.snapshot(request.snapshot_id()));
  return send_ranges(cluster, snapshot, {nullptr, request.starting_offset(), request.max_results()},
                     send);
}

Status send_delta(Cluster& cluster, const pb::GetDelta& request, const Sender<pb::Extents>& send) {
  if (request.base_id().empty() || request.target_id().empty())
    return Error(Code::invalid, "the id of the base snapshot or of the target snapshot is missing");
  SP_TRY(const Row base, cluster.snapshot(request.base_id()));
  SP_TRY(const Row target, cluster.snapshot(request.target_id()));
  // The sidecar checks the caller's rights only for the target.
  if (volume_of(base) != volume_of(target))
    return Error(Code::invalid, fmt::format("'{}' and '{}' are snapshots of different volumes",
                                            base.name, target.name));
  return send_ranges(cluster, target, {&base, request.starting_offset(), request.max_results()},
                     send);
}

}  // namespace

void add_metadata_methods(Methods& methods, Cluster& cluster) {
  methods.add_stream<method::GetMetadataAllocated>(cluster, send_allocated);
  methods.add_stream<method::GetMetadataDelta>(cluster, send_delta);
}

}  // namespace sp::csi

// The services Controller, GroupController and SnapshotMetadata of CSI. The id of a volume or
// snapshot is its name in the cluster, because a restore keeps only that. Each call can be
// repeated, also by another process. Thread rule: that of Methods. The Cluster outlives the table.
#pragma once
#include "tools/csi/cluster_linux.h"
#include "tools/csi/methods.h"

namespace sp::csi {

void add_controller_methods(Methods& methods, Cluster& cluster);

// Its parts.
void add_volume_methods(Methods& methods, Cluster& cluster);
void add_attachment_methods(Methods& methods, Cluster& cluster);
void add_snapshot_methods(Methods& methods, Cluster& cluster);
void add_group_methods(Methods& methods, Cluster& cluster);
void add_metadata_methods(Methods& methods, Cluster& cluster);

std::string volume_of(const Row& snapshot);
std::string group_of(const Row& snapshot);  // empty if it is in no group snapshot
pb::OneSnapshot describe_snapshot(const Row& row);

// Code::invalid unless this controller can provide such a volume.
Status check_provided(const Cluster& cluster, const pb::Capability& capability);

// Grows the volume to the size of its claim. A revert gives a volume the size of its snapshot, and
// Kubernetes does not notice that. A failure is only logged, because the data is still needed.
void restore_size(Cluster& cluster, const Row& volume);

// Leaves the page that `request` asks for in `rows`, and returns the token of the next page.
Result<std::string> keep_page(Rows& rows, const pb::List& request);

// What is to be removed may be gone already.
template <class Outcome>
Result<pb::Empty> done_or_missing(const Outcome& outcome) {
  if (outcome.ok() || is_missing(outcome)) return pb::Empty();
  return outcome.error();
}

}  // namespace sp::csi

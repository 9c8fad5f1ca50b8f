// The calls that take, list and delete snapshots.
#include "api/calls/snapshots.h"
#include "backup/volumecare/point.h"
#include "tools/csi/controller.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"

namespace sp::csi {

// Unlike `on_volume`, the tag outlives the volume.
std::string volume_of(const Row& snapshot) {
  const std::string tagged = value_or_empty(snapshot.tags, tag::snapshot_of);
  return tagged.empty() || tagged == as_tag_value(snapshot.on_volume) ? snapshot.on_volume : tagged;
}

pb::OneSnapshot describe_snapshot(const Row& row) {
  pb::OneSnapshot answer;
  pb::Snapshot& snapshot = *answer.mutable_snapshot();
  snapshot.set_id(row.name);
  snapshot.set_volume_id(volume_of(row));
  snapshot.set_bytes(static_cast<int64_t>(row.size_bytes));
  snapshot.mutable_created()->set_seconds(row.created_s);
  snapshot.set_ready(true);
  snapshot.set_group_id(group_of(row));
  return answer;
}

namespace {

bool is_recovery_point(const Row& snapshot) { return snapshot.tags.contains(care::tag::slot); }

Result<pb::OneSnapshot> create_snapshot(Cluster& cluster, const pb::CreateSnapshot& request) {
  SP_TRY(const std::string id, cluster.id_for(api::NameKind::snapshot, request.name()));
  SP_CHECK(check_id(api::NameKind::volume, request.volume_id()));
  SP_TRY(api::Schema::Tags tags, snapshot_tags_of(request.parameters()));
  tags[tag::snapshot_of] = as_tag_value(request.volume_id());
  SP_TRY(const auto hold, cluster.busy.hold(id));

  if (const Result<Row> volume = cluster.volume(request.volume_id()); volume.ok())
    restore_size(cluster, *volume);
  const auto taken = cluster.change(api::VolumeSnapshot{request.volume_id(), id, tags});
  const Result<Row> row = cluster.snapshot(id);
  if (is_missing(row) && !taken.ok() && taken.error().code() == Code::exists)
    return Error(Code::transient, taken.error().message());  // it is hidden until it is complete
  if (!row.ok()) return is_missing(row) && !taken.ok() ? taken.error() : row.error();
  if (volume_of(*row) != request.volume_id())
    return Error(Code::exists, "snapshot '" + id + "' exists, and is of another volume");
  return describe_snapshot(*row);
}

Result<pb::Empty> delete_snapshot(Cluster& cluster, const pb::ById& request) {
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  const Result<Row> row = cluster.snapshot(request.id());
  if (!row.ok()) return done_or_missing(row);
  if (is_recovery_point(*row))
    return Error(Code::refused, "'" + row->name +
                                    "' is a recovery point, which only sp-vcctl deletes: set "
                                    "deletionPolicy: Retain in its VolumeSnapshotContent");
  if (const std::string group = group_of(*row); !group.empty())
    return Error(Code::invalid, "'" + row->name + "' is part of the group snapshot '" + group +
                                    "': delete the VolumeGroupSnapshot");
  return done_or_missing(cluster.change(api::SnapshotDelete{request.id()}));
}

Result<pb::OneSnapshot> get_snapshot(Cluster& cluster, const pb::ById& request) {
  SP_TRY(const Row row, cluster.snapshot(request.id()));
  return describe_snapshot(row);
}

// Any snapshot is found by its id, so that a claim can be restored from a recovery point.
Result<Rows> snapshots_for(Cluster& cluster, const pb::List& request) {
  if (!request.snapshot_id().empty()) {
    const Result<Row> row = cluster.snapshot(request.snapshot_id());
    if (is_missing(row)) return Rows();
    return row.ok() ? Result(Rows{*row}) : row.error();
  }
  SP_TRY(Rows rows, cluster.get<Rows>("MultiCluster/SnapshotsList"));
  std::erase_if(rows, [](const Row& row) {
    return !row.tags.contains(tag::snapshot_of) || is_recovery_point(row);
  });
  return rows;
}

Result<pb::Snapshots> list_snapshots(Cluster& cluster, const pb::List& request) {
  SP_TRY(Rows rows, snapshots_for(cluster, request));
  if (!request.volume_id().empty())
    std::erase_if(rows, [&](const Row& row) { return volume_of(row) != request.volume_id(); });
  pb::Snapshots answer;
  SP_TRY(*answer.mutable_next_token(), keep_page(rows, request));
  for (const Row& row : rows) *answer.add_entries() = describe_snapshot(row);
  return answer;
}

}  // namespace

void add_snapshot_methods(Methods& methods, Cluster& cluster) {
  methods.add<method::CreateSnapshot>(cluster, create_snapshot);
  methods.add<method::DeleteSnapshot>(cluster, delete_snapshot);
  methods.add<method::GetSnapshot>(cluster, get_snapshot);
  methods.add<method::ListSnapshots>(cluster, list_snapshots);
}

}  // namespace sp::csi

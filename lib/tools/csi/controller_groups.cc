// The calls of the service GroupController. A group snapshot is one cut of the cluster, and has no
// row of its own. Its members are the snapshots ID-1, ID-2 and so on, which have ID in a tag.
// Each attempt asks for the name ID-1, so only one can succeed, also among several controllers.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/calls/snapshots.h"
#include "tools/csi/controller.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"

namespace sp::csi {

// A copy of a member may have its tags under another name.
std::string group_of(const Row& snapshot) {
  std::string id = snapshot.name.substr(0, snapshot.name.rfind('-'));
  const bool is_member =
      id != snapshot.name && value_or_empty(snapshot.tags, tag::group) == as_tag_value(id);
  return is_member ? id : std::string();
}

namespace {

using IdSet = std::set<std::string>;

// In the order of their volumes. Empty if there is no such group.
Result<Rows> members_of(Cluster& cluster, const std::string& id) {
  SP_CHECK(require(id, "group snapshot id"));
  if (!check_id(api::NameKind::snapshot, id).ok()) return Rows();
  api::SnapshotsList list;
  list.filter.tags[tag::group] = as_tag_value(id);
  SP_TRY(Rows rows, cluster.call_anywhere<Rows>(list));
  std::erase_if(rows, [&id](const Row& row) { return group_of(row) != id; });
  std::ranges::sort(rows, {}, volume_of);
  return rows;
}

pb::OneGroup describe_group(const std::string& id, const Rows& members) {
  pb::OneGroup answer;
  pb::Group& group = *answer.mutable_group_snapshot();
  group.set_id(id);
  for (const Row& row : members) *group.add_snapshots() = describe_snapshot(row).snapshot();
  group.mutable_created()->set_seconds(members.front().created_s);
  group.set_ready(true);
  return answer;
}

Result<IdSet> source_volumes(const pb::CreateGroup& request) {
  constexpr size_t volumes_max = api::VolumesGroupSnapshot::volumes_max;
  const auto count = static_cast<size_t>(request.volume_ids_size());
  if (count == 0 || count > volumes_max)
    return Error(Code::invalid,
                 fmt::format("a group snapshot takes 1 to {} volumes, not {}: change its selector",
                             volumes_max, count));
  IdSet volumes;
  for (const std::string& volume : request.volume_ids()) {
    SP_CHECK(check_id(api::NameKind::volume, volume));
    if (!volumes.insert(volume).second)
      return Error(Code::invalid, "volume '" + volume + "' is named twice");
  }
  return volumes;
}

Result<Rows> take_group(Cluster& cluster, const std::string& id, const IdSet& volumes,
                        api::Schema::Tags tags) {
  std::vector<api::VolumesGroupSnapshot::Item> items;
  for (const std::string& volume : volumes) {
    SP_TRY(const Row row, cluster.volume(volume));
    restore_size(cluster, row);
    const std::string name = fmt::format("{}-{}", id, items.size() + 1);
    items.push_back({volume, name, {{tag::snapshot_of, as_tag_value(volume)}}});
  }
  tags[tag::group] = as_tag_value(id);
  const auto taken = cluster.change(api::VolumesGroupSnapshot{std::move(items), std::move(tags)});
  SP_TRY(Rows members, members_of(cluster, id));
  if (!members.empty()) return members;
  if (taken.ok()) return Error(Code::transient, "the group snapshot was deleted meanwhile");
  // The snapshots of another attempt are hidden until they are complete.
  if (taken.error().code() == Code::exists) return Error(Code::transient, taken.error().message());
  return taken.error();
}

Result<pb::OneGroup> create_group(Cluster& cluster, const pb::CreateGroup& request) {
  SP_TRY(const std::string id, cluster.id_for(api::NameKind::snapshot, request.name()));
  SP_TRY(const IdSet volumes, source_volumes(request));
  SP_TRY(const api::Schema::Tags tags, snapshot_tags_of(request.parameters()));
  SP_TRY(const auto hold, cluster.busy.hold(id));
  SP_TRY(Rows members, members_of(cluster, id));
  if (members.empty()) {
    SP_TRY(members, take_group(cluster, id, volumes, tags));
  }
  if (!std::ranges::equal(members, volumes, {}, volume_of))
    return Error(Code::exists, "group snapshot '" + id + "' exists, and is of other volumes");
  return describe_group(id, members);
}

// The ids of the request that are not those of members. Code::invalid if it leaves out a member.
Result<IdSet> ids_beside(const pb::GroupById& request, const Rows& members) {
  if (static_cast<size_t>(request.snapshot_ids_size()) > api::VolumesGroupSnapshot::volumes_max)
    return Error(Code::invalid, "there are more snapshot ids than a group snapshot can have");
  IdSet ids(request.snapshot_ids().begin(), request.snapshot_ids().end());
  for (const Row& row : members)
    if (ids.erase(row.name) == 0)
      return Error(Code::invalid,
                   fmt::format("the snapshot ids lack '{}', which is part of group snapshot '{}'",
                               row.name, request.id()));
  return ids;
}

Error not_in_group(const std::string& snapshot, const pb::GroupById& request) {
  return {Code::invalid,
          fmt::format("snapshot '{}' is not part of group snapshot '{}'", snapshot, request.id())};
}

Result<pb::OneGroup> get_group(Cluster& cluster, const pb::GroupById& request) {
  SP_TRY(const Rows members, members_of(cluster, request.id()));
  if (members.empty())
    return Error(Code::not_found, "group snapshot '" + request.id() + "' does not exist");
  SP_TRY(const IdSet others, ids_beside(request, members));
  if (!others.empty()) return not_in_group(*others.begin(), request);
  return describe_group(request.id(), members);
}

Result<pb::Empty> delete_group(Cluster& cluster, const pb::GroupById& request) {
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  SP_TRY(const Rows members, members_of(cluster, request.id()));
  if (members.empty()) return pb::Empty();
  SP_TRY(const IdSet others, ids_beside(request, members));
  // An earlier attempt may have deleted some members.
  for (const std::string& other : others) {
    const Result<Row> row = cluster.snapshot(other);
    if (!is_missing(row)) return row.ok() ? not_in_group(other, request) : row.error();
  }
  for (const Row& row : members)
    SP_CHECK(done_or_missing(cluster.change(api::SnapshotDelete{row.name})));
  return pb::Empty();
}

}  // namespace

void add_group_methods(Methods& methods, Cluster& cluster) {
  constexpr int group_snapshots = 1;
  methods.add_constant<method::GroupControllerGetCapabilities>(features_of({group_snapshots}));
  methods.add<method::CreateVolumeGroupSnapshot>(cluster, create_group);
  methods.add<method::GetVolumeGroupSnapshot>(cluster, get_group);
  methods.add<method::DeleteVolumeGroupSnapshot>(cluster, delete_group);
}

}  // namespace sp::csi

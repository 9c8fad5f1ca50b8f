#include "tools/csi/controller.h"

#include <algorithm>

#include "api/calls/volumes.h"
#include "backup/volumecare/point.h"
#include "platform/base/units.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"

namespace sp::csi {

namespace {

struct TaggedRow {
  std::string global_id{};
  std::map<std::string, std::string> tags{};
  void fields(api::Schema& v) {
    v("globalId", global_id);
    v("tags", tags);
  }
};

uint64_t noted_bytes(const std::map<std::string, std::string>& tags) {
  const auto bytes = parse_number(value_or_empty(tags, tag::claim_bytes), INT64_MAX);
  return bytes.ok() ? *bytes : 0;
}

// A volume that was created again has the tags of its recovery point. If the claim has grown since,
// that is noted in the lost volume, which may be in the trash, and in its later points.
uint64_t bytes_before_loss(Cluster& cluster, const Row& volume) {
  const std::string key = value_or_empty(volume.tags, care::tag::id);
  if (key.empty()) return 0;
  uint64_t bytes = 0;
  for (const char* call : {"SpVolumesDeleted", "SnapshotsList"}) {
    const auto rows = cluster.get<std::vector<TaggedRow>>(call);
    if (!rows.ok()) {
      cluster.log.warning("the volume may be smaller than its claim",
                          {{"volume", volume.name}, {"error", rows.error().message()}});
      continue;
    }
    for (const TaggedRow& row : *rows)
      if (row.global_id == key || value_or_empty(row.tags, care::tag::id) == key ||
          value_or_empty(row.tags, care::tag::volume) == key)
        bytes = std::max(bytes, noted_bytes(row.tags));
  }
  return bytes;
}

}  // namespace

void add_controller_methods(Methods& methods, Cluster& cluster) {
  constexpr int volumes = 1, attachments = 2, volume_list = 3, capacity = 4, snapshots = 5,
                snapshot_list = 6, clones = 7, read_only = 8, expansion = 9, single_pod = 13,
                modification = 14, one_snapshot = 15;
  methods.add_constant<method::ControllerGetCapabilities>(
      features_of({volumes, attachments, volume_list, capacity, snapshots, snapshot_list, clones,
                   read_only, expansion, single_pod, modification, one_snapshot}));
  add_volume_methods(methods, cluster);
  add_attachment_methods(methods, cluster);
  add_snapshot_methods(methods, cluster);
  add_group_methods(methods, cluster);
  add_metadata_methods(methods, cluster);
}

Status check_provided(const Cluster& cluster, const pb::Capability& capability) {
  SP_CHECK(check_capability(capability));
  if (!needs_share(capability) || cluster.shares != nullptr) return {};
  return Error(Code::invalid,
               "shared file systems are not set up: see SHARED FILE SYSTEMS in sp-kubernetes(7), "
               "or use ReadWriteOnce or volumeMode: Block");
}

void restore_size(Cluster& cluster, const Row& volume) {
  const uint64_t bytes = std::max(noted_bytes(volume.tags), bytes_before_loss(cluster, volume));
  if (bytes <= volume.size_bytes) return;
  const auto grown = cluster.change(api::VolumeUpdate{
      .volume = volume.name, .size = bytes, .tags = {{tag::claim_bytes, std::to_string(bytes)}}});
  if (!grown.ok())
    cluster.log.warning("the volume stays smaller than its claim",
                        {{"volume", volume.name}, {"error", grown.error().message()}});
}

// A token has a name and no position, so a deletion between two pages hides no other row.
Result<std::string> keep_page(Rows& rows, const pb::List& request) {
  const std::string prefix = "after:";
  const std::string& token = request.starting_token();
  if (request.max_entries() < 0) return Error(Code::invalid, "max_entries cannot be negative");
  if (!token.empty() && !token.starts_with(prefix))
    return Error(Code::transient, "the starting token is not valid: list from the start");
  std::erase_if(rows, [&](const Row& row) { return prefix + row.name <= token; });
  std::ranges::sort(rows, {}, &Row::name);
  if (request.max_entries() == 0 || std::ssize(rows) <= request.max_entries()) return std::string();
  rows.resize(request.max_entries());
  return prefix + rows.back().name;
}

}  // namespace sp::csi

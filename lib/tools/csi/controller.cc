#include "tools/csi/controller.h"

#include <algorithm>

#include "api/calls/volumes.h"
#include "platform/base/units.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"

namespace sp::csi {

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
}

Status check_provided(const Cluster& cluster, const pb::Capability& capability) {
  SP_CHECK(check_capability(capability));
  if (!needs_share(capability) || cluster.shares != nullptr) return {};
  return Error(Code::invalid,
               "shared file systems are not set up: see SHARED FILE SYSTEMS in sp-kubernetes(7), "
               "or use ReadWriteOnce or volumeMode: Block");
}

void restore_size(Cluster& cluster, const Row& volume) {
  const auto bytes = parse_number(value_or_empty(volume.tags, tag::claim_bytes), INT64_MAX);
  if (!bytes.ok() || *bytes <= volume.size_bytes) return;
  const auto grown = cluster.change(api::VolumeUpdate{.volume = volume.name, .size = *bytes});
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

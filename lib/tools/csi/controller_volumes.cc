// The calls that create, change, list and delete volumes.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/calls/volumes.h"
#include "cluster/map/limit_rules.h"
#include "cluster/map/share_options.h"
#include "platform/base/reason.h"
#include "tools/csi/controller.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"
#include "tools/csi/shares_linux.h"

namespace sp::csi {

namespace {

constexpr uint64_t default_volume_bytes = uint64_t{1} << 30;

Status check_capabilities(const Cluster& cluster, const Capabilities& capabilities) {
  for (const pb::Capability& one : capabilities) SP_CHECK(check_provided(cluster, one));
  return {};
}

// No worker would ever format such a volume.
Status check_not_empty_and_read_only(const pb::CreateVolume& request) {
  const auto reads_files = [](const pb::Capability& capability) {
    return capability.has_mount() && is_for_reading(capability);
  };
  if (request.has_source() || !std::ranges::all_of(request.capabilities(), reads_files)) return {};
  return Error(Code::invalid,
               "an empty read-only volume has no file system to mount: give the ReadOnlyMany claim "
               "a dataSource, or use another access mode");
}

// Without a name, the only template that the token may use.
Result<api::TemplateSpace> find_template(Cluster& cluster, const std::string& name,
                                         std::string_view parameter = "template") {
  SP_TRY(const auto all, cluster.get<api::VolumeTemplatesStatus::Answer>("VolumeTemplatesStatus"));
  std::string names;
  for (const api::TemplateSpace& row : all) {
    if (row.name == name || (name.empty() && all.size() == 1)) return row;
    names += ' ' + row.name;
  }
  if (all.empty()) return Error(Code::invalid, "the token has no template: see sp-tenant(8)");
  return Error(Code::invalid, fmt::format("set the parameter '{}' of the class to one of:{}. "
                                          "'sp-tenant update --templates' allows others",
                                          parameter, names));
}

// The cluster takes an unknown class for none, so a misspelt one would lift the limits.
Status check_limit_class(Cluster& cluster, const VolumeSettings& settings) {
  const std::string name = value_or_empty(settings.tags, map::class_tag);
  if (!name.empty()) SP_CHECK(find_template(cluster, name, map::class_tag));
  return {};
}

Result<uint64_t> least_bytes(Cluster& cluster, const pb::CreateVolume& request) {
  if (const pb::Source& source = request.source(); request.has_source()) {
    SP_TRY(const Row row, source.has_snapshot() ? cluster.snapshot(source.snapshot().id())
                                                : cluster.volume(source.volume().id()));
    return row.size_bytes;
  }
  if (request.range().required_bytes() == 0 && is_in(request.range(), default_volume_bytes))
    return default_volume_bytes;
  uint64_t bytes = limits::block_bytes;
  for (const pb::Capability& capability : request.capabilities()) {
    if (capability.has_mount()) bytes = std::max(bytes, map::share_bytes_min);
    if (capability.mount().fs_type() == "xfs") bytes = std::max(bytes, map::xfs_bytes_min);
  }
  return bytes;
}

Result<Row> create_new(Cluster& cluster, const pb::CreateVolume& request,
                       api::VolumeCreate create) {
  SP_TRY(const uint64_t bytes_min, least_bytes(cluster, request));
  SP_TRY(create.size, size_in(request.range(), bytes_min));
  if (create.placement.empty() && !request.has_source()) {
    SP_TRY(const api::TemplateSpace only, find_template(cluster, ""));
    create.placement.template_name = only.name;
  }
  SP_TRY(const api::VolumeCreated created, cluster.change(create));
  return Row{{.size_bytes = *create.size, .name = create.name, .global_id = created.global_id}};
}

// Under the careful rules, a repetition would be refused for as long as the volume moves.
Status move_to_template(Cluster& cluster, const std::string& id, const std::string& name,
                        Cluster::Rules rules = Cluster::Rules::drivers) {
  SP_CHECK(cluster.change(api::VolumeUpdate{.volume = id, .placement = {name}}, rules));
  return {};
}

// Only the careful rules check the space. Without them, a move that cannot end would be accepted.
Result<Cluster::Rules> rules_for_move(Cluster& cluster, const Row& row, const std::string& name) {
  if (name == row.template_name) return Cluster::Rules::drivers;
  SP_TRY(const api::TemplateSpace target, find_template(cluster, name));
  return std::cmp_less(target.stored.free_bytes, row.size_bytes) ? Cluster::Rules::careful
                                                                 : Cluster::Rules::drivers;
}

// Checks that an earlier attempt of this request has created `row`, and completes that attempt.
Status adopt(Cluster& cluster, const pb::CreateVolume& request, const api::VolumeCreate& create,
             const Row& row) {
  const auto differs = [&row](std::string_view what) {
    return Error(Code::exists, fmt::format("volume '{}' exists with another {}", row.name, what));
  };
  if (!is_in(request.range(), row.size_bytes)) return differs("size");
  if (value_or_empty(row.tags, tag::source) != value_or_empty(create.tags, tag::source))
    return differs("source");
  const std::string& wanted = create.placement.template_name;
  if (wanted.empty() || wanted == row.template_name) return {};
  // A clone begins in the template of its source.
  if (value_or_empty(row.tags, tag::clone_template) != wanted) return differs("template");
  return move_to_template(cluster, row.name, wanted);
}

Result<Row> create_or_adopt(Cluster& cluster, const pb::CreateVolume& request,
                            const api::VolumeCreate& create) {
  Result<Row> created = create_new(cluster, request, create);
  if (created.ok() || created.error().code() == Code::unreachable) return created;
  // A repetition can also fail because the quota is used up, or because the source is gone.
  Result<Row> found = cluster.volume(create.name);
  if (is_missing(found)) return created;
  if (found.ok()) SP_CHECK(adopt(cluster, request, create, *found));
  return found;
}

Result<pb::OneVolume> create_volume(Cluster& cluster, const pb::CreateVolume& request) {
  if (request.capabilities().empty()) return Error(Code::invalid, "the capabilities are missing");
  SP_CHECK(check_capabilities(cluster, request.capabilities()));
  SP_CHECK(check_not_empty_and_read_only(request));
  VolumeSettings settings;
  SP_CHECK(settings.read(request.parameters()));
  SP_CHECK(settings.read_mutable(request.mutable_parameters()));
  SP_CHECK(check_limit_class(cluster, settings));
  SP_TRY(const std::string id, cluster.id_for(api::NameKind::volume, request.name()));
  SP_TRY(const auto hold, cluster.busy.hold(id));

  api::VolumeCreate create{.name = id,
                           .parent = request.source().snapshot().id(),
                           .base_on = request.source().volume().id(),
                           .placement = {settings.template_name},
                           .limits = settings.limits,
                           .tags = settings.tags};
  if (request.has_source()) {
    create.tags[tag::source] = as_tag_value(create.parent + create.base_on);
    if (!create.placement.empty()) create.tags[tag::clone_template] = settings.template_name;
  }
  SP_TRY(const Row row, create_or_adopt(cluster, request, create));

  pb::OneVolume answer;
  pb::Volume& volume = *answer.mutable_volume();
  volume.set_id(id);
  volume.set_bytes(static_cast<int64_t>(row.size_bytes));
  if (request.has_source()) *volume.mutable_source() = request.source();
  if (request.has_source() && request.capabilities(0).has_mount())
    (*volume.mutable_context())[context_key::copied] = copied_plainly;
  return answer;
}

Result<pb::Empty> delete_volume(Cluster& cluster, const pb::ById& request) {
  if (const Status id = check_id(api::NameKind::volume, request.id()); !id.ok())
    return done_or_missing(id);
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  const auto deleted = cluster.change(api::VolumeDelete{request.id()});
  if (deleted.ok() || deleted.error().code() != Code::refused || cluster.shares == nullptr)
    return done_or_missing(deleted);
  SP_TRY(const Row row, cluster.volume(request.id()));
  SP_CHECK(cluster.shares->remove(row));
  return done_or_missing(cluster.change(api::VolumeDelete{request.id()}));
}

Result<pb::Size> expand_volume(Cluster& cluster, const pb::ExpandVolume& request) {
  if (!request.has_range()) return Error(Code::invalid, "the capacity range is missing");
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  SP_TRY(const Row row, cluster.volume(request.id()));
  SP_TRY(const uint64_t bytes, size_in(request.range(), row.size_bytes));
  if (bytes > row.size_bytes)
    SP_CHECK(
        cluster.change(api::VolumeUpdate{.volume = request.id(),
                                         .size = bytes,
                                         .tags = {{tag::claim_bytes, std::to_string(bytes)}}}));
  pb::Size answer;
  answer.set_bytes(static_cast<int64_t>(bytes));
  // Also for raw block, because only the worker sees whether the device has grown.
  answer.set_node_expansion_required(true);
  return answer;
}

Result<VolumeSettings> wanted_change(Cluster& cluster, const Parameters& parameters) {
  VolumeSettings settings;
  SP_CHECK(settings.read_mutable(parameters));
  if (!settings.template_name.empty()) SP_CHECK(find_template(cluster, settings.template_name));
  SP_CHECK(check_limit_class(cluster, settings));
  return settings;
}

// Kubernetes lets the user take back a change only after INVALID_ARGUMENT. That code also promises
// that the call has changed nothing, so only its first change may be explained in this way.
Error as_unsupported(const Error& error) {
  return error.reason() == Reason::forbidden ? Error(Code::invalid, error.message()) : error;
}

Result<pb::Empty> modify_volume(Cluster& cluster, const pb::ModifyVolume& request) {
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  SP_TRY(const Row row, cluster.volume(request.id()));
  SP_TRY(const VolumeSettings settings, wanted_change(cluster, request.parameters()));
  const bool updates = !settings.limits.empty() || !settings.tags.empty();
  if (updates) {
    const auto updated = cluster.change(api::VolumeUpdate{
        .volume = request.id(), .limits = settings.limits, .tags = settings.tags});
    if (!updated.ok()) return as_unsupported(updated.error());
  }
  if (settings.template_name.empty()) return pb::Empty();
  SP_TRY(const Cluster::Rules rules, rules_for_move(cluster, row, settings.template_name));
  const Status moving = move_to_template(cluster, request.id(), settings.template_name, rules);
  if (moving.ok()) return pb::Empty();
  return updates ? moving.error() : as_unsupported(moving.error());
}

Status check_supported(Cluster& cluster, const pb::Validate& request) {
  SP_CHECK(check_capabilities(cluster, request.capabilities()));
  SP_CHECK(wanted_change(cluster, request.mutable_parameters()));
  return {};
}

Result<pb::Validated> validate(Cluster& cluster, const pb::Validate& request) {
  if (request.capabilities().empty()) return Error(Code::invalid, "the capabilities are missing");
  SP_CHECK(cluster.volume(request.id()));
  pb::Validated answer;
  if (const Status status = check_supported(cluster, request); !status.ok()) {
    if (status.error().code() != Code::invalid) return status.error();
    answer.set_message(status.error().message());
    return answer;
  }
  *answer.mutable_confirmed()->mutable_capabilities() = request.capabilities();
  *answer.mutable_confirmed()->mutable_mutable_parameters() = request.mutable_parameters();
  return answer;
}

Result<pb::Volumes> list_volumes(Cluster& cluster, const pb::List& request) {
  SP_TRY(Rows rows, cluster.get<Rows>("MultiCluster/VolumesList"));
  std::erase_if(rows,
                [](const Row& row) { return !check_id(api::NameKind::volume, row.name).ok(); });
  pb::Volumes answer;
  SP_TRY(*answer.mutable_next_token(), keep_page(rows, request));
  for (const Row& row : rows) {
    pb::Volume& volume = *answer.add_entries()->mutable_volume();
    volume.set_id(row.name);
    volume.set_bytes(static_cast<int64_t>(row.size_bytes));
  }
  return answer;
}

// Without a template in the request, that with the most free space.
Result<pb::Size> get_capacity(Cluster& cluster, const pb::GetCapacity& request) {
  VolumeSettings settings;
  SP_CHECK(settings.read(request.parameters()));
  SP_TRY(const auto all, cluster.get<api::VolumeTemplatesStatus::Answer>("VolumeTemplatesStatus"));
  SP_TRY(const uint64_t quota_bytes, cluster.quota_left_bytes());
  int64_t free_bytes = 0;
  for (const api::TemplateSpace& row : all)
    if (settings.template_name.empty() || settings.template_name == row.name)
      free_bytes = std::max(free_bytes, row.stored.free_bytes);
  pb::Size answer;
  answer.set_bytes(static_cast<int64_t>(std::min<uint64_t>(free_bytes, quota_bytes)));
  return answer;
}

}  // namespace

void add_volume_methods(Methods& methods, Cluster& cluster) {
  methods.add<method::CreateVolume>(cluster, create_volume);
  methods.add<method::DeleteVolume>(cluster, delete_volume);
  methods.add<method::ControllerExpandVolume>(cluster, expand_volume);
  methods.add<method::ControllerModifyVolume>(cluster, modify_volume);
  methods.add<method::ValidateVolumeCapabilities>(cluster, validate);
  methods.add<method::ListVolumes>(cluster, list_volumes);
  methods.add<method::GetCapacity>(cluster, get_capacity);
}

}  // namespace sp::csi

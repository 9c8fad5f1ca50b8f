#include "tools/csi/requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "backup/volumecare/point.h"
#include "cluster/map/limit_rules.h"
#include "platform/base/reason.h"
#include "platform/base/units.h"
#include "tools/csi/names.h"

namespace sp::csi {

namespace {

// True for the parameters that the sidecars add.
bool read_metadata(std::string_view key, const std::string& value, api::Schema::Tags& tags) {
  constexpr std::string_view prefix = "csi.storage.k8s.io/";
  if (!key.starts_with(prefix)) return false;
  key.remove_prefix(prefix.size());
  if (key == "pvc/name") tags[tag::claim] = as_tag_value(value);
  if (key == "volumesnapshot/name" || key == "volumegroupsnapshot/name")
    tags[tag::snapshot] = as_tag_value(value);
  if (key == "pvc/namespace" || key == "volumesnapshot/namespace" ||
      key == "volumegroupsnapshot/namespace")
    tags[tag::name_space] = as_tag_value(value);
  return true;
}

Result<uint64_t> parse_limit(const map::LimitKind& kind, const std::string& value) {
  if (kind.unit == map::LimitUnit::operations) return parse_number(value, kind.max());
  if (kind.unit == map::LimitUnit::bytes) return parse_size(value);
  SP_TRY(const auto length, parse_duration(value));
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(length).count());
}

Status read_setting(const std::string& key, const std::string& value, VolumeSettings& settings) {
  if (value.empty()) return Error(Code::invalid, "give a value, or leave it out");
  const auto* const kind = std::ranges::find(map::limit_kinds, key, &map::LimitKind::name);
  if (key == "template") {
    settings.template_name = value;
  } else if (key == "vc-policy") {
    settings.tags[care::tag::policy] = value;
  } else if (key == map::class_tag) {
    settings.tags[map::class_tag] = value;
  } else if (kind != map::limit_kinds.end()) {
    SP_TRY(const uint64_t amount, parse_limit(*kind, value));
    settings.limits[kind - map::limit_kinds.begin()] = api::Fields::Limit{amount};
  } else if (key == "guaranteed-iops") {
    SP_TRY(settings.limits.guaranteed_iops, parse_number(value, map::guaranteed_iops_max));
  } else if (key == "limits") {
    if (value != "total" && value != "per-gib")
      return Error(Code::invalid, "write total or per-gib");
    settings.limits.type = value == "total" ? "total" : "perGiB";
  } else {
    return Error(Code::invalid,
                 "it is unknown; use template, vc-policy, qc, iops, bandwidth, the same two with "
                 "read-, write- or burst- in front, burst-time, guaranteed-iops, limits "
                 "or, in a storage class, csi.storage.k8s.io/fstype");
  }
  return {};
}

}  // namespace

Status require(const std::string& value, std::string_view what) {
  if (value.empty()) return Error(Code::invalid, fmt::format("the {} is missing", what));
  return {};
}

Status require_path(const std::string& path, std::string_view what) {
  SP_CHECK(require(path, what));
  if (path.starts_with('/') && path.find('\0') == std::string::npos) return {};
  return Error(Code::invalid, fmt::format("the {} must be an absolute path", what));
}

Status check_capability(const pb::Capability& capability) {
  const auto mode = capability.access().mode();
  if (!capability.has_block() && !capability.has_mount())
    return Error(Code::invalid, "the volume capability is missing");
  if (mode == pb::Capability::UNKNOWN || !pb::Capability::Mode_IsValid(mode))
    return Error(Code::invalid, "the access mode is missing or unknown");
  if (capability.has_block()) return {};
  if (mode == pb::Capability::MULTI_NODE_SINGLE_WRITER)
    return Error(Code::invalid,
                 "other workers cannot read a file system that one worker writes: use "
                 "ReadWriteOnce or ReadWriteMany");
  const std::string& type = capability.mount().fs_type();
  if (type.empty() || type == "ext4" || type == "xfs") return {};
  return Error(Code::invalid,
               fmt::format("the file system '{}' is not supported: use ext4 or xfs", type));
}

bool needs_share(const pb::Capability& capability) {
  return capability.has_mount() &&
         capability.access().mode() == pb::Capability::MULTI_NODE_MULTI_WRITER;
}

bool is_for_reading(const pb::Capability& capability) {
  return capability.access().mode() == pb::Capability::SINGLE_NODE_READER_ONLY ||
         capability.access().mode() == pb::Capability::MULTI_NODE_READER_ONLY;
}

Result<uint64_t> size_in(const pb::Range& range, uint64_t bytes_min) {
  if (range.required_bytes() < 0 || range.limit_bytes() < 0)
    return Error(Code::invalid, "a size cannot be negative");
  const uint64_t least = std::max<uint64_t>(range.required_bytes(), bytes_min);
  const uint64_t bytes =
      (least + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
  uint64_t most = limits::volume_bytes_max;
  if (range.limit_bytes() != 0) most = std::min<uint64_t>(most, range.limit_bytes());
  if (bytes <= most) return bytes;
  return Error(Code::invalid,
               fmt::format("the volume needs {} bytes, but the limit is {}", bytes, most))
      .because(Reason::too_large);
}

bool is_in(const pb::Range& range, uint64_t bytes) {
  return std::cmp_greater_equal(bytes, range.required_bytes()) &&
         (range.limit_bytes() == 0 || std::cmp_less_equal(bytes, range.limit_bytes()));
}

Status VolumeSettings::read(const Parameters& parameters) {
  for (const auto& pair : parameters) {
    if (read_metadata(pair.first, pair.second, tags)) continue;
    if (Status status = read_setting(pair.first, pair.second, *this); !status.ok())
      return std::move(status).error().with(fmt::format("parameter '{}'", pair.first));
  }
  if (limits.type && !limits.has_rates())
    return Error(Code::invalid, "parameter 'limits': give iops or bandwidth too");
  return {};
}

Status VolumeSettings::read_mutable(const Parameters& parameters) {
  if (parameters.contains("csi.storage.k8s.io/fstype"))
    return Error(Code::invalid, "the file system cannot change: set fstype in the storage class");
  return read(parameters);
}

Result<api::Schema::Tags> snapshot_tags_of(const Parameters& parameters) {
  api::Schema::Tags tags;
  for (const auto& pair : parameters)
    if (!read_metadata(pair.first, pair.second, tags))
      return Error(Code::invalid,
                   fmt::format("a snapshot class takes no parameters: remove '{}'", pair.first));
  return tags;
}

std::string as_tag_value(std::string_view text) {
  std::string value(text.substr(0, limits::name_bytes_max));
  const auto is_foreign = [](unsigned char c) {
    return std::isalnum(c) == 0 && c != '_' && c != '-' && c != '.';
  };
  std::ranges::replace_if(value, is_foreign, ':');
  return value;
}

}  // namespace sp::csi

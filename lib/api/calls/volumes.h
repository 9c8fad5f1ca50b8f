// The calls that create, change, delete and move volumes.
#pragma once
#include "api/calls/volume_members.h"

namespace sp::api {

struct VolumeCreated : Changed {
  std::string global_id{};
  std::string name{};       // missing if a restored volume is gone again
  std::string auto_name{};  // of the snapshot that was taken for `base_on`
  void fields(Schema& v) {
    Changed::fields(v);
    v("globalId", global_id);
    v("name", name, as::optional);
    v("autoName", auto_name, as::optional);
  }
};

struct VolumeCreate {
  static constexpr CallInfo call{"POST", "VolumeCreate", "Create a volume.",
                                 needs(Role::volumes, Scope::tenants), chooses_member};
  using Answer = VolumeCreated;
  std::string name{}, parent{}, base_on{};
  std::optional<uint64_t> size{};
  TemplateChoice placement{};
  LimitsWish limits{};
  Schema::Tags tags{};
  std::optional<std::string> tenant{};
  bool force = false;
  std::string cluster{};  // a member, or "any"; routing removes it before the call runs
  void fields(Schema& v) {
    placement.fields(v);
    limits.fields(v);
    v("tenant", tenant, as::tenant);
    v("name", name, as::optional | as::new_name | as::name_or_none(NameKind::volume));
    v("parent", parent, as::optional | as::subject | as::source);
    v("baseOn", base_on, as::optional | as::subject | as::source);
    v("size", size, as::size);
    v("tags", tags, as::optional | as::tags);
    v("force", force, as::optional | as::skips_space_check);
    v.check(parent.empty() || base_on.empty(), "parent and baseOn exclude each other");
    if (v.reader() == nullptr) v("cluster", cluster, as::optional);
  }
};

struct VolumeUpdate {
  static constexpr CallInfo call{"POST", "VolumeUpdate/{volume}", "Change a volume.",
                                 needs(Role::volumes, Scope::tenants)};
  std::string volume{};
  std::optional<std::string> rename{};
  std::optional<uint64_t> size{}, size_add{};
  bool shrink_ok = false;
  TemplateChoice placement{};
  LimitsWish limits{};
  Schema::Tags tags{};  // an empty value deletes its tag
  bool force = false;
  std::optional<uint32_t> limits_for_s{};  // `limits` are temporary; 0 ends those
  void fields(Schema& v) {
    v.path(volume);
    // Drivers remove the name, and use the id from then on.
    const auto form = v.is_careful() ? as::name : as::name_or_none;
    v("rename", rename, as::new_name | form(NameKind::volume));
    placement.fields(v);
    v("size", size, as::size);
    v("shrinkOk", shrink_ok, as::optional);
    v("sizeAdd", size_add, as::size);
    v.check(!size || !size_add, "size and sizeAdd exclude each other");
    limits.fields(v);
    v("limitsFor", limits_for_s, as::io_limit | as::range(0, map::temporary_s_max));
    v.check(!limits_for_s || (!limits.type && !limits.guaranteed_iops),
            "limitsFor: temporary limits are for the whole volume, and have no guarantee");
    v.check(!limits_for_s || (*limits_for_s != 0) == limits.has_rates(),
            "limitsFor: give a time together with limits, or 0 alone to end temporary limits");
    v("tags", tags, as::optional | as::tags);
    v("force", force, as::optional | as::skips_space_check);
  }
};

struct VolumeDelete {
  static constexpr CallInfo call{"POST", "VolumeDelete/{volume}", "Delete a volume.",
                                 needs(Role::volumes, Scope::tenants), deletes_subject};
  std::string volume{};
  bool now = false;
  std::string on_attached{};
  void fields(Schema& v) { deletion_fields(v, volume, now, on_attached); }
};

struct SpVolumeUndelete {
  static constexpr CallInfo call{"POST", "SpVolumeUndelete/{volume}",
                                 "Restore a deleted volume or snapshot, by its name or global id.",
                                 needs(Role::volumes, Scope::tenants), subject_in_trash};
  using Answer = VolumeCreated;
  std::string volume{};
  std::optional<bool> snapshot{};
  std::optional<std::string> name{};
  bool merge = false;
  void fields(Schema& v) {
    v.path(volume);
    v("snapshot", snapshot);
    v("merge", merge, as::optional);
    v("name", name, as::new_name);
  }
};

// Of a move to another member.
struct MemberMoveOptions {
  bool dry_run = false, allow_weaker = false, merge = false;
  void fields(Schema& v) {
    v("dryRun", dry_run, as::optional);
    v("allowWeaker", allow_weaker, as::optional);
    v("merge", merge, as::optional);
  }
};

struct SpVolumeMove {
  static constexpr CallInfo call{"POST", "SpVolumeMove/{volume}",
                                 "Move a volume to another template, or to another member.",
                                 needs(Role::volumes)};
  using Answer = Value;
  std::string volume{};
  std::optional<std::string> to{};  // a member
  TemplateChoice placement{};       // with `to`, only by name
  LimitsWish pace{};
  bool force = false;           // only without `to`
  MemberMoveOptions options{};  // only with `to`
  void fields(Schema& v) {
    v.path(volume);
    v("to", to);
    const bool to_member = is_in_request(v, "to");
    if (to_member)
      v("template", placement.template_name, as::optional | as::name(NameKind::template_));
    else
      placement.fields(v);
    v.check(to_member || !placement.empty(), "template is missing");
    pace.pace_fields(v);
    if (!to_member) v("force", force, as::optional);
    if (to_member || v.reader() == nullptr) options.fields(v);
  }
};

struct SpVolumeMoveCancel {
  static constexpr CallInfo call{"POST", "SpVolumeMoveCancel/{volume}", "Cancel a move.",
                                 needs(Role::volumes)};
  std::string volume{};
  void fields(Schema& v) { v.path(volume); }
};

struct VolumeRebase {
  static constexpr CallInfo call{
      "POST", "VolumeRebase/{volume}",
      "Move a volume so that it is based on another snapshot, or on none.", needs(Role::volumes)};
  std::string volume{}, parent{};
  LimitsWish pace{};
  bool force = false;
  void fields(Schema& v) {
    v.path(volume);
    v("parentName", parent, as::optional | as::source);
    pace.pace_fields(v);
    v("force", force, as::optional | as::skips_space_check);
  }
};

struct VolumeAcquire {
  static constexpr CallInfo call{"POST", "VolumeAcquire/{volume}",
                                 "Move a volume of the system to this cluster.",
                                 needs(Role::volumes, Scope::tenants)};
  using Answer = Value;
  std::string volume{}, on_attached{};
  void fields(Schema& v) {
    v.path(volume);
    v("onRemoteAttached", on_attached, on_attached_rule);
  }
};

struct VolumeMoveToRemote {
  static constexpr CallInfo call{"POST", "VolumeMoveToRemote/{volume}",
                                 "Move a volume to another member of the system.",
                                 needs(Role::volumes)};
  using Answer = Value;
  std::string name{};
  std::optional<std::string> cluster{}, cluster_id{};
  std::string on_attached{};
  MemberMoveOptions options{};
  void fields(Schema& v) {
    v.path(name);
    v("cluster", cluster);
    v("clusterId", cluster_id);
    v.check(cluster.has_value() != cluster_id.has_value(), "give either cluster or clusterId");
    v("onAttached", on_attached, on_attached_rule);
    options.fields(v);
  }
};

struct SnapshotMoveToRemote {
  static constexpr CallInfo call{"POST", "SnapshotMoveToRemote/{snapshot}",
                                 "Move a snapshot to another member of the system.",
                                 needs(Role::volumes)};
  using Answer = Value;
  VolumeMoveToRemote move{};
  bool with_remains = false;
  void fields(Schema& v) {
    move.fields(v);
    v("withRemains", with_remains, as::optional);
  }
};

struct VagUpdate {
  static constexpr CallInfo call{"POST", "VagUpdate",
                                 "Check that a template has a given number of disk sets.",
                                 needs(Role::operator_)};
  Value vag_id{};  // a number, with or without quotes
  uint32_t set_count = 0;
  void fields(Schema& v) {
    v("vagId", vag_id);
    v("targetsCount", set_count, as::range(1, UINT32_MAX));
  }
};

struct VolumeUpdateVag {
  static constexpr CallInfo call{
      "POST", "VolumeUpdateVag/{volume}",
      "Move a volume to the template that the argument vagId identifies.", needs(Role::volumes)};
  std::string name{};
  Value vag_id{};  // a number, or "parent"
  bool force = false;
  void fields(Schema& v) {
    v.path(name);
    v("vagId", vag_id);
    v("force", force, as::optional | as::skips_space_check);
  }
};

struct SnapshotUpdateVag : VolumeUpdateVag {
  static constexpr CallInfo call{"POST", "SnapshotUpdateVag/{snapshot}",
                                 "Check that a snapshot is in a given template.",
                                 needs(Role::volumes)};
};

}  // namespace sp::api

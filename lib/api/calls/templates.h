// The calls that change templates.
#pragma once
#include "api/calls/volume_members.h"
#include "platform/base/units.h"

namespace sp::api {

struct ErasureSettings {
  static constexpr uint64_t after_ms_max = uint64_t{3650} * 24 * 3600 * 1000;
  static constexpr uint64_t rate_min = 64U << 10, rate_max = uint64_t{1} << 40;
  std::string scheme{};
  std::optional<uint64_t> after_ms{}, rate{};
  void fields(Schema& v) {
    v("scheme", scheme, as::optional | as::choice("2+2 4+2 8+2 none"));
    v("afterMs", after_ms, as::range(0, INT64_MAX));
    v.check(after_ms.value_or(0) <= after_ms_max, "afterMs must be ten years at the most");
    v("rate", rate, as::range(0, INT64_MAX));
    v.check(rate.value_or(0) == 0 || (rate >= rate_min && rate <= rate_max),
            "rate is in bytes a second: " + format_size(rate_min) + " to " + format_size(rate_max) +
                ", or 0 to pause");
  }
};

// What creating and updating share. Each declares `place_all` itself, because only one needs it.
struct TemplateSettings {
  std::string place_all{};
  std::optional<std::string> place_tail{}, place_head{};
  std::optional<uint64_t> copies{};
  Deferred<uint64_t> min_copies{};  // at most the copies that the template will have
  std::optional<uint64_t> size_bytes{};
  LimitsWish limits{};
  std::optional<ErasureSettings> erasure{};
  void fields(Schema& v) {
    v("placeTail", place_tail, as::name(NameKind::placement_group));
    v("placeHead", place_head, as::name(NameKind::placement_group));
    v("replication", copies, as::range(1, limits::copies_in_rooms));
    v("minCopies", min_copies, as::optional);
    v("size", size_bytes, as::size);
    limits.fields(v);
    v("erasure", erasure);

    // Drivers send these, but only their empty values are supported.
    bool reuse_server = false;
    Schema::Tags tags;
    std::string parent;
    v("reuseServer", reuse_server, as::optional);
    v.check(!reuse_server,
            "reuseServer: copies are never put on one server on purpose; leave it out");
    v("tags", tags, as::optional | as::tags);
    v.check(tags.empty(), "tags: templates have none; tag volumes");
    v("parent", parent, as::optional | as::local);
    v.check(parent.empty(), "parent: a template cannot name a snapshot yet");
  }
};

struct VolumeTemplateCreate {
  static constexpr CallInfo call{"POST", "VolumeTemplateCreate", "Create a template.",
                                 needs(Role::operator_)};
  std::string name{};
  TemplateSettings settings{};
  uint32_t disk_sets = 0;  // 0: the number follows the number of disks
  void fields(Schema& v) {
    v("name", name, as::name(NameKind::template_));
    v("placeAll", settings.place_all, as::name(NameKind::placement_group));
    v("diskSets", disk_sets, as::optional | as::range(1, limits::sets_per_group_max));
    settings.fields(v);
  }
};

struct VolumeTemplateUpdate {
  static constexpr CallInfo call{"POST", "VolumeTemplateUpdate/{template}", "Change a template.",
                                 needs(Role::operator_)};
  std::string name{};
  TemplateSettings settings{};
  std::optional<std::string> rename{};
  bool propagate = false, force = false;
  bool drop_copies = false;  // confirms a lower `replication`
  void fields(Schema& v) {
    v.path(name);
    v("rename", rename, as::name(NameKind::template_));
    v("placeAll", settings.place_all, as::optional | as::name(NameKind::placement_group));
    settings.fields(v);
    v("propagate", propagate, as::optional);
    v("force", force, as::optional | as::skips_space_check);
    v("dropCopies", drop_copies, as::optional);
  }
};

struct SpTemplateSplit {
  static constexpr CallInfo call{
      "POST", "SpTemplateSplit/{template}",
      "Set the number of disk sets that a template is to have; see sp-splitting(7).",
      needs(Role::operator_)};
  std::string name{};
  std::optional<uint32_t> disk_sets{};
  bool automatic = false;
  void fields(Schema& v) {
    v.path(name);
    v("diskSets", disk_sets, as::range(1, limits::sets_per_group_max));
    v("automatic", automatic, as::optional);
  }
};

struct SpTemplateErasure {
  static constexpr CallInfo call{"POST", "SpTemplateErasure/{template}",
                                 "Set the erasure coding of a template; see sp-erasure(7).",
                                 needs(Role::operator_)};
  std::string name{};
  ErasureSettings settings{};
  bool force = false;

  void fields(Schema& v) {
    v.path(name);
    settings.fields(v);
    v("force", force, as::optional);
  }
};

}  // namespace sp::api

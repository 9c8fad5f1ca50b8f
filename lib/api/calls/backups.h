// The calls that send snapshots to other sites, and fetch them from there.
#pragma once
#include "api/calls/volume_members.h"

namespace sp::api {

struct VolumeBackup {
  static constexpr CallInfo call{
      "POST", "VolumeBackup", "Take a snapshot of a volume, to be sent to a location as a backup.",
      needs(Role::volumes)};
  using Answer = Value;
  std::string volume{}, location{};
  Schema::Tags tags{};
  void fields(Schema& v) {
    const Rule required = report_missing_first(v, {"location", "volume"});
    v("location", location, required);
    v("tags", tags, as::optional | as::tags);
    v("volume", volume, required | as::subject);
  }
};

struct VolumesGroupBackup {
  static constexpr CallInfo call{"POST", "VolumesGroupBackup",
                                 "Like VolumeBackup, for several volumes at the same moment.",
                                 needs(Role::volumes)};
  static constexpr size_t volumes_max = 256;
  using Answer = Value;
  std::vector<std::string> volumes{};
  std::string location{};
  Schema::Tags tags{};
  void fields(Schema& v) {
    const Rule required = report_missing_first(v, {"location", "volumes"});
    v("location", location, required);
    v("tags", tags, as::optional | as::tags);
    v("volumes", volumes, required | as::subject | as::texts(volumes_max));
    v.check(!volumes.empty(), "volumes must name a volume");
  }
};

struct SnapshotExport {
  static constexpr CallInfo call{"POST", "SnapshotExport", "Allow a location to fetch a snapshot.",
                                 needs(Role::volumes)};
  std::string snapshot{}, location{};
  void fields(Schema& v) {
    const Rule required = report_missing_first(v, {"snapshot", "location"});
    v("snapshot", snapshot, required | as::subject);
    v("location", location, required);
  }
};

struct SnapshotUnexport {
  static constexpr CallInfo call{
      "POST", "SnapshotUnexport",
      "End the export of a snapshot to one location or to all locations.", needs(Role::volumes)};
  std::string snapshot{};
  std::optional<std::string> location{};
  bool all = false, force = false;
  void fields(Schema& v) {
    v("snapshot", snapshot, as::subject);
    v("location", location);
    v("all", all, as::optional);
    v("force", force, as::optional);
    v.check(all != location.has_value(), "give location, or all");
  }
};

struct SnapshotFromRemote {
  static constexpr CallInfo call{"POST", "SnapshotFromRemote",
                                 "Fetch a snapshot from another site.", needs(Role::volumes)};
  std::string location{}, remote_id{}, name{};
  Schema::Tags tags{};
  TemplateChoice placement{};
  void fields(Schema& v, NameKind kind = NameKind::snapshot) {
    const Rule required = report_missing_first(v, {"remoteLocation", "remoteId"});
    const Rule named = kind == NameKind::volume ? report_missing_first(v, {"name"}) : as::optional;
    v("remoteLocation", location, required);
    v("remoteId", remote_id, required | as::local);
    v("name", name, named | as::new_name | as::name(kind));
    v("tags", tags, as::optional | as::tags);
    bool exports = false;
    v("export", exports, as::optional);
    v.check(!exports,
            "export: only the other site can export its snapshots (SnapshotExport there)");
    placement.fields(v);
  }
};

struct VolumeFromRemote : SnapshotFromRemote {
  static constexpr CallInfo call{
      "POST", "VolumeFromRemote",
      "Like SnapshotFromRemote, and create a volume from the fetched snapshot.",
      needs(Role::volumes)};
  void fields(Schema& v) { SnapshotFromRemote::fields(v, NameKind::volume); }
};

struct SnapshotsRemoteUnexport {
  static constexpr CallInfo call{
      "POST", "SnapshotsRemoteUnexport",
      "Ask other sites to delete their copies of snapshots at a given time.", needs(Role::admin)};
  static constexpr size_t snapshots_max = 256;
  struct Item {
    std::string location{}, global_id{};
    std::optional<int64_t> after_s{}, date_s{};
    void fields(Schema& v) {
      const Rule required = report_missing_first(v, {"location", "globalSnapshotId"});
      v("location", location, required);
      v("globalSnapshotId", global_id, required | as::local);
      v("deleteAfter", after_s, as::range(0, UINT32_MAX));
      v("targetDeleteDate", date_s, as::range(0, delete_date_s_max));
      v.check(
          after_s.has_value() != date_s.has_value(),
          "give deleteAfter or targetDeleteDate: a copy stays within reach until it is deleted");
    }
  };
  Deferred<std::vector<Item>> snapshots{};
  void fields(Schema& v) {
    v("remoteSnapshots", snapshots);
    const size_t count = snapshots.received.elements().size();
    v.check(snapshots.received.is_null() || (count >= 1 && count <= snapshots_max),
            "remoteSnapshots must be a list of 1 to 256");
  }
};

}  // namespace sp::api

// The calls that take, change and delete snapshots, and roll volumes back to them.
#pragma once
#include "api/calls/lists.h"
#include "api/calls/volume_members.h"

namespace sp::api {

struct SnapshotTaken : Changed {
  std::string auto_name{};  // if the cluster has chosen the name
  std::string global_id{};
  VolumeId id = 0;
  void fields(Schema& v) {
    Changed::fields(v);
    v("autoName", auto_name, as::optional);
    v("snapshotGlobalId", global_id);
    v("snapshotVisibleVolumeId", id);
  }
};

struct VolumeSnapshot {
  static constexpr CallInfo call{"POST", "VolumeSnapshot/{volume}", "Take a snapshot of a volume.",
                                 needs(Role::volumes, Scope::tenants), takes_snapshot};
  using Answer = SnapshotTaken;
  std::string volume{}, name{};
  Schema::Tags tags{};
  SnapshotExpiry expiry{};
  void fields(Schema& v) {
    v.path(volume);
    v("tags", tags, as::optional | as::tags);
    v("name", name, as::optional | as::new_name | as::name_or_none(NameKind::snapshot));
    expiry.fields(v);
  }
};

struct GroupSnapshotTaken : Changed {
  struct Item {
    std::string snapshot{}, global_id{}, volume{}, volume_global_id{};
    void fields(Schema& v) {
      v("snapshot", snapshot);
      v("snapshotGlobalId", global_id);
      v("remoteId", global_id);
      v("volumeGlobalId", volume_global_id);
      v("volume", volume);
    }
  };
  std::vector<Item> snapshots{};
  void fields(Schema& v) {
    Changed::fields(v);
    v("snapshots", snapshots);
  }
};

struct VolumesGroupSnapshot {
  static constexpr CallInfo call{"POST", "VolumesGroupSnapshot",
                                 "Take snapshots of at most 256 volumes at the same moment.",
                                 needs(Role::volumes, Scope::tenants)};
  using Answer = GroupSnapshotTaken;
  static constexpr size_t volumes_max = 256;
  struct Item {
    std::string volume{};
    Deferred<std::string> name{};  // a missing volume is reported instead of a malformed name
    Schema::Tags tags{};           // these override the tags of the group
    void fields(Schema& v) {
      v("volume", volume, as::subject);
      v("tags", tags, as::optional | as::tags);
      v("name", name, as::optional | as::new_name);
    }
  };
  Deferred<std::vector<Item>> volumes{};
  Schema::Tags tags{};
  SnapshotExpiry expiry{};
  void fields(Schema& v) {
    v("volumes", volumes);
    v("tags", tags, as::optional | as::tags);
    expiry.fields(v);
  }
};

struct VolumeListSnapshots {
  static constexpr CallInfo call{"GET", "VolumeListSnapshots/{volume}",
                                 "List the snapshots that were taken of one volume.",
                                 needs(Role::viewer, Scope::tenants)};
  std::string volume{};
  std::vector<std::string> members{};  // of each row; empty: all
  void fields(Schema& v) {
    v.path(volume);
    v("members", members, as::optional | as::texts(listed_members_max));
  }
};

// One page of the ranges of a snapshot. All numbers are bytes, and are whole blocks.
struct SnapshotRanges {
  struct Range {
    uint64_t offset = 0, size = 0;
    void fields(Schema& v) {
      v("offset", offset);
      v("size", size);
    }
  };
  uint64_t size = 0;            // of the snapshot
  uint64_t next = 0;            // where the next page starts; `size` after the last one
  std::vector<Range> ranges{};  // ascending, without overlaps
  void fields(Schema& v) {
    v("size", size);
    v("next", next);
    v("ranges", ranges);
  }
};

struct SpSnapshotRanges {
  static constexpr CallInfo call{
      "GET", "SpSnapshotRanges/{snapshot}",
      "List the ranges of a snapshot that hold data, or that differ from another snapshot.",
      needs(Role::viewer, Scope::tenants)};
  using Answer = SnapshotRanges;
  std::string snapshot{}, since{};
  uint64_t start = 0;
  void fields(Schema& v) {
    v.path(snapshot);
    v("since", since, as::optional | as::source);
    v("start", start, as::optional | as::range(0, limits::volume_bytes_max));
  }
};

struct VolumeFreeze {
  static constexpr CallInfo call{
      "POST", "VolumeFreeze/{volume}",
      "Turn a detached volume into a snapshot with the same name and id.",
      needs(Role::volumes, Scope::tenants)};
  std::string volume{};
  SnapshotExpiry expiry{};
  void fields(Schema& v) {
    v.path(volume);
    expiry.fields(v);
  }
};

struct SnapshotUpdate {
  static constexpr CallInfo call{"POST", "SnapshotUpdate/{snapshot}", "Change a snapshot.",
                                 needs(Role::volumes, Scope::tenants), updates_snapshot};
  std::string snapshot{};
  std::optional<std::string> rename{};
  Schema::Tags tags{};  // an empty value deletes its tag
  SnapshotExpiry expiry{};
  TemplateChoice placement{};  // of its clones
  LimitsWish limits{};
  void fields(Schema& v) {
    v.path(snapshot);
    v("rename", rename, as::new_name | as::name(NameKind::snapshot));
    v("tags", tags, as::optional | as::tags);
    expiry.fields(v);
    placement.fields(v);
    limits.fields(v);
  }
};

struct SnapshotDelete {
  static constexpr CallInfo call{"POST", "SnapshotDelete/{snapshot}", "Delete a snapshot.",
                                 needs(Role::volumes, Scope::tenants), deletes_subject};
  std::string snapshot{};
  bool now = false;
  std::string on_attached{};
  void fields(Schema& v) { deletion_fields(v, snapshot, now, on_attached); }
};

struct SnapshotDeleteById : SnapshotDelete {
  static constexpr CallInfo call{"POST", "SnapshotDeleteById/{id}",
                                 "Delete a snapshot by its global id, written without the tilde.",
                                 needs(Role::volumes, Scope::tenants), subject_is_id};
};

struct SnapshotRebase {
  static constexpr CallInfo call{"POST", "SnapshotRebase/{snapshot}",
                                 "Set the parent of a snapshot.", needs(Role::volumes)};
  std::string snapshot{}, parent{};
  void fields(Schema& v) {
    v.path(snapshot);
    v("parentName", parent, as::optional | as::source);
  }
};

struct VolumeRevert {
  static constexpr CallInfo call{"POST", "VolumeRevert/{volume}",
                                 "Roll a volume back to a snapshot.",
                                 needs(Role::volumes, Scope::tenants)};
  std::string volume{}, to_snapshot{};
  bool now = false;
  std::optional<bool> revert_size{};  // default: true
  void fields(Schema& v) {
    v.path(volume);
    v("toSnapshot", to_snapshot, as::source);
    v("now", now, as::optional | as::permanent);
    v("revertSize", revert_size);
  }
};

// A volume or snapshot as the caller has seen it some time ago. A request with it is answered with
// versionMismatch if the row has changed since (cluster/map/premise.h).
struct SeenVolume {
  std::string global_id{}, name{};
  bool snapshot = false;
  int64_t delete_at_s = 0;
  Schema::Tags tags{};
  void fields(Schema& v) {
    const Rule required = report_missing_first(v, {"globalId", "name"});
    v("globalId", global_id, required | as::local);
    v("name", name, required | as::local);
    v("snapshot", snapshot, as::optional);
    v("targetDeleteDate", delete_at_s, as::optional | as::range(0, INT64_MAX));
    v("tags", tags, as::optional | as::tags);
  }
};

struct SpPurge {
  static constexpr CallInfo call{"POST", "SpPurge", "Delete up to 1024 volumes and snapshots.",
                                 needs(Role::admin)};
  static constexpr size_t volumes_max = 1024, buckets_max = 16;
  Deferred<std::vector<SeenVolume>> volumes{};
  bool now = false;
  Deferred<std::map<std::string, uint64_t>> buckets{};  // the versions that the caller has seen
  void fields(Schema& v) {
    v("volumes", volumes);
    const size_t count = volumes.received.elements().size();
    v.check(volumes.received.is_null() || (count >= 1 && count <= volumes_max),
            "volumes must be a list of 1 to 1024 objects");
    v("now", now, as::optional | as::permanent);
    v("buckets", buckets, as::optional);
    v.check(buckets.received.members().size() <= buckets_max, "buckets: at most 16");
  }
};

struct SpSnapshotRedate {
  static constexpr CallInfo call{"POST", "SpSnapshotRedate", "Set the deletion date of a snapshot.",
                                 needs(Role::admin)};
  Deferred<SeenVolume> seen{};
  int64_t delete_at_s = 0;  // 0: never
  void fields(Schema& v) {
    v("seen", seen);
    v("targetDeleteDate", delete_at_s, as::range(0, delete_date_s_max));
  }
};

}  // namespace sp::api

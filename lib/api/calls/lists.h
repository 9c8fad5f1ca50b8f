// The calls by which VolumeCare and the sites decide what to delete. Their answers have more
// members than are declared here. An answer that lacks a required one is an error, so a damaged
// list never looks like a list of deleted volumes.
#pragma once
#include "api/call.h"
#include "api/calls/list_filter.h"
#include "cluster/map/io_limits.h"

namespace sp::api {

// A volume or a snapshot.
struct ListedVolume {
  uint64_t id = 0, size_bytes = 0;
  std::string name{}, global_id{}, template_name{};
  int64_t created_s = 0, delete_at_s = 0, locked_s = 0;
  std::map<std::string, std::string> tags{};
  Value iops{}, bandwidth{};  // a number, or "-" for no limit
  std::string limit_type{};
  uint64_t guaranteed_iops = 0;
  bool older_than_loss = false, stands_on_loss = false;
  std::string tenant{};
  uint32_t tenant_generation = 0;
  map::FineLimits fine_limits{};
  void fields(Schema& v) {
    v("visibleVolumeId", id);
    v("name", name);
    v("globalId", global_id);
    v("templateName", template_name);
    v("size", size_bytes);
    v("tags", tags);
    v("creationTimestamp", created_s);
    v("targetDeleteDate", delete_at_s, as::optional);
    v("lockedFor", locked_s, as::optional);
    v("iops", iops);
    v("bw", bandwidth);
    v("limitType", limit_type);
    v("guaranteedIops", guaranteed_iops, as::optional);
    v("olderThanLoss", older_than_loss, as::optional);
    v("standsOnLoss", stands_on_loss, as::optional);
    v("tenant", tenant, as::optional);
    v("tenantGeneration", tenant_generation, as::optional);
    for (size_t which = map::FineLimits::first_limit; which < map::limit::count; ++which)
      v(map::limit_kinds[which].member, fine_limits[which], as::optional);
  }
};

constexpr size_t listed_members_max = 64;

struct VolumesList {
  static constexpr CallInfo call{"GET", "VolumesList", "List the volumes.",
                                 needs(Role::viewer, Scope::tenants_and_hosts), lists_all_members};
  using Answer = std::vector<ListedVolume>;
  std::vector<std::string> members{};  // of each row; empty: all
  ListFilter filter{};
  void fields(Schema& v) {
    v("members", members, as::optional | as::texts(listed_members_max));
    filter.fields(v);
  }
};

struct SnapshotsList {
  static constexpr CallInfo call{"GET", "SnapshotsList", "List the snapshots.",
                                 needs(Role::viewer, Scope::tenants_and_hosts), lists_all_members};
  using Answer = std::vector<ListedVolume>;
  std::vector<std::string> members{};  // of each row; empty: all
  ListFilter filter{};
  void fields(Schema& v) {
    v("members", members, as::optional | as::texts(listed_members_max));
    filter.fields(v);
  }
};

struct VolumesGetStatus : LenientFilter {
  static constexpr CallInfo call{"GET", "VolumesGetStatus",
                                 "Report the state of all volumes and snapshots.",
                                 needs(Role::viewer, Scope::tenants), lists_all_members};
};

struct VolumesGetStatusQuick : LenientFilter {
  static constexpr CallInfo call{"GET", "VolumesGetStatusQuick",
                                 "Like VolumesGetStatus, but without the stored sizes.",
                                 needs(Role::viewer, Scope::tenants), lists_all_members};
};

struct VolumesSpace : LenientFilter {
  static constexpr CallInfo call{"GET", "VolumesSpace",
                                 "List the volumes with the space that they use.",
                                 needs(Role::viewer, Scope::tenants), lists_all_members};
};

struct SnapshotsSpace : LenientFilter {
  static constexpr CallInfo call{"GET", "SnapshotsSpace",
                                 "List the snapshots with the space that they use.",
                                 needs(Role::viewer, Scope::tenants), lists_all_members};
};

struct LocatedVolume {
  ListedVolume volume{};
  std::string cluster_id{};
  void fields(Schema& v) {
    volume.fields(v);
    v("clusterId", cluster_id);
  }
};

struct VolumeListOne {
  static constexpr CallInfo call{"GET", "Volume/{volume}",
                                 "Return a list that contains only this volume.",
                                 needs(Role::viewer, Scope::tenants_and_hosts)};
  using Answer = std::vector<LocatedVolume>;
  std::string volume{};
  void fields(Schema& v) {
    v.path(volume);
    v.allow_unknown();
  }
};

struct ListedAttachment {
  std::string global_id{}, volume{}, state{};
  ClientId client = 0;
  std::string exported{};  // how, for people
  void fields(Schema& v) {
    v("client", client);
    v("volume", volume);
    v("globalId", global_id);
    v("state", state);
    v("export", exported, as::optional);
  }
};

struct SpAttachmentsList {
  static constexpr CallInfo call{
      "GET", "SpAttachmentsList",
      "List the attachments with their state, device, generation, target service and export.",
      needs(Role::viewer, Scope::tenants_and_hosts), lists_all_members};
  using Answer = std::vector<ListedAttachment>;
  LenientFilter filter{};  // of their volumes and snapshots
  void fields(Schema& v) { filter.fields(v); }
};

struct ListedMove {
  std::vector<std::string> needed{};  // global ids of snapshots; only of a move to a member
  void fields(Schema& v) { v("needs", needed, as::optional); }
};

struct SpVolumesMoving {
  static constexpr CallInfo call{"GET", "SpVolumesMoving", "List the moves in progress.",
                                 needs(Role::viewer), lists_all_members};
  using Answer = std::vector<ListedMove>;
  void fields(Schema& v) { v.allow_unknown(); }
};

struct SpStatus {
  static constexpr CallInfo call{"GET", "SpStatus", "Report the health of the cluster.",
                                 needs(Role::viewer), even_without_quorum};
  struct Cluster {
    std::string id{};  // hexadecimal
    int64_t time_s = 0, due_time_s = 0;
    NodeId active_mgmt = 0;
    void fields(Schema& v) {
      v("id", id);
      v("time", time_s);
      v("dueTime", due_time_s);
      v("activeMgmt", active_mgmt);
    }
  };
  struct Member {
    std::string cluster_id{}, state{};
    bool is_own = false;
    void fields(Schema& v) {
      v("clusterId", cluster_id);
      v("own", is_own);
      v("state", state);
    }
  };
  struct System {
    std::vector<Member> members{};
    void fields(Schema& v) { v("members", members); }
  };
  struct Answer {
    Cluster cluster{};
    System system{};
    void fields(Schema& v) {
      v("cluster", cluster);
      v("system", system, as::optional);
    }
  };
  void fields(Schema& v) { v.allow_unknown(); }
};

struct TemplateSpace {
  struct Stored {
    int64_t capacity_bytes = 0, free_bytes = 0;
    void fields(Schema& v) {
      v("capacity", capacity_bytes);
      v("free", free_bytes);
    }
  };
  std::string name{};
  Stored stored{};
  void fields(Schema& v) {
    v("name", name);
    v("stored", stored);
  }
};

struct VolumeTemplatesStatus {
  static constexpr CallInfo call{"GET", "VolumeTemplatesStatus",
                                 "Report the volumes and the space of each template.",
                                 needs(Role::viewer, Scope::platforms)};
  using Answer = std::vector<TemplateSpace>;
  void fields(Schema& v) { v.allow_unknown(); }
};

struct SpSitesSpace {
  static constexpr CallInfo call{"GET", "SpSitesSpace",
                                 "Report how many bytes each other site stores in this cluster.",
                                 needs(Role::viewer)};
  using Answer = std::map<std::string, uint64_t>;
  void fields(Schema& v) { v.allow_unknown(); }
};

}  // namespace sp::api

// The calls about disks, placement groups, balancing and healing.
#pragma once
#include "api/call.h"

namespace sp::api {

inline constexpr Rule as_disk = as::range(1, limits::disks_max - 1);
inline constexpr Rule as_disks = as::ids(limits::disks_max - 1);

struct DiskSetDescription {
  static constexpr CallInfo call{"POST", "DiskSetDescription/{disk}",
                                 "Set the description of a disk.", needs(Role::operator_)};
  std::string disk{}, description{};
  void fields(Schema& v) {
    v.path(disk);
    v("description", description);
  }
};

struct SpDiskJournal {
  static constexpr CallInfo call{
      "POST", "SpDiskJournal/{disk}",
      "Give a hard disk the journal at this path, or none if it is empty.", needs(Role::admin)};
  std::string disk{}, path{};
  void fields(Schema& v) {
    v.path(disk);
    v("path", path);
  }
};

struct DiskForget {
  static constexpr CallInfo call{"POST", "DiskForget/{disk}",
                                 "Remove a disk from the cluster permanently.",
                                 needs(Role::operator_)};
  std::string disk{};
  bool force = false;
  void fields(Schema& v) {
    v.path(disk);
    v("force", force, as::optional);
  }
};

struct DiskSoftEject {
  static constexpr CallInfo call{"POST", "DiskSoftEject/{disk}",
                                 "Drain a disk: move its copies to other disks.",
                                 needs(Role::operator_)};
  std::string disk{};
  bool force = false;
  void fields(Schema& v) {
    v.path(disk);
    v("force", force, as::optional);
  }
};

struct DiskSoftEjectCancel {
  static constexpr CallInfo call{"POST", "DiskSoftEjectCancel/{disk}",
                                 "Cancel the drain of a disk, and use the disk again.",
                                 needs(Role::operator_)};
  std::string disk{};
  bool force = false;
  void fields(Schema& v) {
    v.path(disk);
    v("force", force, as::optional);
  }
};

struct DiskIgnore {
  static constexpr CallInfo call{
      "POST", "DiskIgnore/{disk}",
      "Accept the loss of all data for which this disk has the only complete copy.",
      needs(Role::admin)};
  std::string disk{};
  DiskId keep_disk = 0;
  void fields(Schema& v) {
    v.path(disk);
    v("keepDisk", keep_disk, as::optional | as_disk);
  }
};

struct VolumeAbandonDisk {
  static constexpr CallInfo call{"POST", "VolumeAbandonDisk/{volume}",
                                 "Like DiskIgnore, but only for the volumes and snapshots that "
                                 "share disk sets with this volume.",
                                 needs(Role::admin)};
  std::string volume{};
  DiskId disk = 0;
  void fields(Schema& v) {
    v.path(volume);
    v("diskId", disk, as_disk);
  }
};

struct PlacementGroupUpdate {
  static constexpr CallInfo call{"POST", "PlacementGroupUpdate/{group}",
                                 "Change a placement group, or create it if it does not exist.",
                                 needs(Role::operator_)};
  std::string group{};
  std::optional<std::string> rename{};
  std::vector<DiskId> add{}, remove{};
  bool force = false;
  void fields(Schema& v) {
    v.path(group);
    const std::string fault = check_name(NameKind::placement_group, group);
    v.check(fault.empty(), fault);
    v("rename", rename, as::name(NameKind::placement_group));
    v("addDisks", add, as::optional | as_disks);
    v("rmDisks", remove, as::optional | as_disks);
    v("force", force, as::optional);
  }
};

struct SpBalancePlan {
  static constexpr CallInfo call{
      "GET", "SpBalancePlan", "Calculate a balancing plan, but move nothing.", needs(Role::viewer)};
  std::string template_name{};  // empty: all
  void fields(Schema& v) { v("template", template_name, as::optional); }
};

// One of the "sets" of a plan.
struct PlannedSet {
  GroupId group = 0;
  uint16_t set = 0;
  std::vector<DiskId> before{}, after{};  // the primary first
  void fields(Schema& v) {
    v("group", group, as::range(0, UINT16_MAX));
    v("set", set, as::range(0, UINT16_MAX));
    v("before", before);
    v("after", after);
  }
};

struct SetsRetargeted {
  Changed changed{};
  uint64_t sets = 0;
  void fields(Schema& v) {
    changed.fields(v);
    v("sets", sets);
  }
};

struct SpBalanceApply {
  static constexpr CallInfo call{
      "POST", "SpBalanceApply",
      "Calculate a plan for the template in the argument \"template\", and apply it.",
      needs(Role::operator_)};
  using Answer = SetsRetargeted;
  Deferred<std::vector<PlannedSet>> sets{};  // to apply in place of a new plan
  std::string template_name{};               // empty: all
  void fields(Schema& v) {
    v("sets", sets, as::optional);
    v("template", template_name, as::optional);
  }
};

struct SpBalanceCancel {
  static constexpr CallInfo call{"POST", "SpBalanceCancel", "Cancel the balancing.",
                                 needs(Role::operator_)};
  using Answer = SetsRetargeted;
  std::string template_name{};  // empty: all
  void fields(Schema& v) { v("template", template_name, as::optional); }
};

struct VolumeBalancerStatus {
  static constexpr CallInfo call{"POST", "VolumeBalancerStatus",
                                 "Apply a new balancing plan, or cancel the balancing.",
                                 needs(Role::operator_)};
  std::string command{};
  void fields(Schema& v) {
    v("cmd", command);
    v.check(command == "start" || command == "stop" || command == "commit",
            "cmd must be start, stop or commit");
  }
};

struct SpHealingSet {
  static constexpr CallInfo call{"POST", "SpHealingSet", "Change the settings of self-healing.",
                                 needs(Role::operator_)};
  static constexpr uint64_t after_s_max = uint64_t{30} * 24 * 3600;
  static constexpr uint64_t rate_min = 1 << 20, rate_max = uint64_t{1} << 40;
  std::optional<bool> healing{}, splitting{};
  std::optional<uint32_t> after_s{};
  std::optional<uint64_t> move_rate{};
  void fields(Schema& v) {
    v("healing", healing);
    v("splitting", splitting);
    v("afterSeconds", after_s, as::range(0, after_s_max));
    v("moveRate", move_rate, as::range(0, rate_max));
    v.check(move_rate.value_or(0) == 0 || move_rate >= rate_min,
            "moveRate must be at least 1048576 bytes a second, or 0 for the default");
  }
};

struct AllPeersActiveRequests {
  static constexpr CallInfo call{"GET", "AllPeersActiveRequests",
                                 "List the requests in progress at all clients and servers.",
                                 needs(Role::viewer)};
  uint32_t timeout_ms = 0;  // without effect: the service waits for no peer
  void fields(Schema& v) { v("msecsTimeout", timeout_ms, as::optional | as::range(0, UINT32_MAX)); }
};

}  // namespace sp::api

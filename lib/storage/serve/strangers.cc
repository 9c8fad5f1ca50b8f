#include "storage/serve/strangers.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {

// By its uuid, because a good disk may have the same number, and this path after a reboot.
std::string renewal(const DiskIdentity& disk, const std::string& id) {
  return fmt::format("sp-disk-init --id {} --force-overwrite cluster-disk:{:016x} {}", id,
                     disk.uuid, disk.path);
}

wire::Stranger stranger(wire::StrangerKind kind, const DiskIdentity& disk, std::string why) {
  return {kind, disk.id, disk.uuid, disk.path, std::move(why)};
}

// A disk splits a set before its copy of the state has the split. If a rebuild has lost that split,
// the disk would refuse every epoch of the set, and so stop it.
std::optional<wire::Stranger> judge_splits(const map::Map& map, const DiskIdentity& disk) {
  for (const auto& [id, count] : disk.splits) {
    const auto group = map.groups.find(id);
    if (group == map.groups.end() || count.least <= group->second.set_count) continue;
    return stranger(
        wire::StrangerKind::newer_state, disk,
        fmt::format("it has split the disk sets of template {} further than the state that the "
                    "beacons have. It is taken in when the cluster has made that split. Or rebuild "
                    "the state from all disks and a beacon's log: sp-state rebuild",
                    group->second.template_name));
  }
  return std::nullopt;
}

}  // namespace

std::optional<wire::Stranger> judge(const map::Map& map, const DiskIdentity& disk) {
  const auto row = map.disks.find(disk.id);
  const bool known = row != map.disks.end() && row->second.uuid == disk.uuid;
  const std::string id = std::to_string(disk.id);
  if (disk.mark.index == 0) {
    // Never used, or used by a version that left no mark: then the cluster knows it.
    if (known || !disk.holds_data || !disk.keeps_mark) return std::nullopt;
    SP_PROBE(serve_refuses_unknown_disk);
    return stranger(wire::StrangerKind::unknown, disk,
                    "it holds data, and this cluster does not know it: take it out, or, if nothing "
                    "of it is needed, format it again: " +
                        renewal(disk, id));
  }
  if (map::kinship(map, disk.mark) == map::Kinship::past) return judge_splits(map, disk);
  const bool same_life = std::any_of(disk.eras.begin(), disk.eras.end(), [&map](const auto& era) {
    const auto row = map.eras.find(era.first);
    return row != map.eras.end() && row->second.id == era.second;
  });
  if (same_life || (known && disk.eras.empty())) {
    SP_PROBE(serve_refuses_disk_of_newer_state);
    return stranger(wire::StrangerKind::newer_state, disk,
                    fmt::format("it has served under a newer state of this cluster (index {}) than "
                                "the one that the beacons have (index {}), which is of an older "
                                "day. Put the newer logs of the beacons back, or rebuild the state "
                                "from all disks and a beacon's log: sp-state rebuild",
                                disk.mark.index, map.index));
  }
  SP_PROBE(serve_refuses_disk_of_other_life);
  return stranger(wire::StrangerKind::other_life, disk,
                  "it belongs to an earlier cluster with this id, and was not used in this one. "
                  "If that was a mistake, sp-state rebuild brings the earlier one back. What it "
                  "holds can be read by sp-disk-read; to use it here, format it again: " +
                      renewal(disk, id));
}

std::optional<wire::Stranger> find_double(const map::Map& map, ServiceId self,
                                          const DiskIdentity& disk) {
  const auto row = map.disks.find(disk.id);
  if (row == map.disks.end()) return std::nullopt;
  const map::Disk& known = row->second;
  if (known.uuid == disk.uuid && (known.server == self || !known.up)) return std::nullopt;
  const std::string id = std::to_string(disk.id);
  const std::string where = (known.device.empty() ? "a disk" : known.device) + " on node " +
                            std::to_string(known.server.node);
  if (known.uuid == disk.uuid)
    return stranger(wire::StrangerKind::twice, disk,
                    "disk " + id + " is in use as " + where + ", and this is a copy of it: take " +
                        "it out, or give it a number of its own: " + renewal(disk, "NUMBER"));
  return stranger(
      wire::StrangerKind::twice, disk,
      "disk " + id + " is " + where + (known.up ? "" : ", which is down") +
          ", and this is another one: give it a number of its own: " + renewal(disk, "NUMBER") +
          ", or, if that one is gone permanently, first " + "'sp-disk forget " + id + "'");
}

wire::Stranger of_other_cluster(const DiskIdentity& disk, ClusterId cluster) {
  return stranger(wire::StrangerKind::other_cluster, disk,
                  fmt::format("it belongs to another cluster, {:016x}: take it out, or, if nothing "
                              "of it is needed, format it again: {}",
                              cluster, renewal(disk, std::to_string(disk.id))));
}

wire::Stranger beside(const DiskIdentity& disk, const std::string& used) {
  return stranger(
      wire::StrangerKind::twice, disk,
      fmt::format("{} is used as disk {}, and this device carries the same number: take "
                  "it out, or give it a number of its own: {}",
                  used, disk.id, renewal(disk, "NUMBER")));
}

bool is_better(const map::Map& map, const DiskIdentity& one, const DiskIdentity& other) {
  const auto rank = [&map](const DiskIdentity& disk) {
    const auto row = map.disks.find(disk.id);
    const bool known = row != map.disks.end() && row->second.uuid == disk.uuid;
    return std::tuple(known, disk.mark.incarnation, disk.mark.era, disk.mark.index, disk.marked_ms);
  };
  return rank(one) > rank(other);
}

}  // namespace sp::serve

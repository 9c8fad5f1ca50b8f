// Strangers: disks that a server has opened, and that are not what they say. Nothing of them is
// used, and the status names each with what to do (wire::Stranger). Pure.
#pragma once
#include <optional>
#include <string>

#include "cluster/map/map.h"
#include "cluster/wire/member_messages.h"
#include "platform/base/set_span.h"

namespace sp::serve {

struct DiskIdentity {
  DiskId id = 0;
  uint64_t uuid = 0;
  std::string path;
  map::Mark mark;                     // of the newest state that it served under
  std::map<uint32_t, uint64_t> eras;  // of that state: number and id
  int64_t marked_ms = 0;              // when that was
  bool keeps_mark = false;            // it has room for one
  bool holds_data = false;
  std::map<GroupId, SetCount> splits{};  // that it has made
};

// Whether the disk belongs to the cluster that the map is of. A map that is behind does not know
// the newest marks yet.
std::optional<wire::Stranger> judge(const map::Map& map, const DiskIdentity& disk);

// A disk of this server that the cluster knows as another one, or has somewhere else; none: it is
// what the map says, or the map does not say anything of it yet.
std::optional<wire::Stranger> find_double(const map::Map& map, ServiceId self,
                                          const DiskIdentity& disk);

wire::Stranger of_other_cluster(const DiskIdentity& disk, ClusterId cluster);
// This server uses `used` under its number already.
wire::Stranger beside(const DiskIdentity& disk, const std::string& used);

// Which one of two devices with the same number is to be used: the one that the cluster knows, or
// of two that are alike the one that has served last.
bool is_better(const map::Map& map, const DiskIdentity& one, const DiskIdentity& other);

}  // namespace sp::serve

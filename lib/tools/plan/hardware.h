// Hardware: the nodes and disks that a plan is made for. A pure value, always within the limits of
// a cluster.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/value.h"
#include "platform/base/result.h"

namespace sp::plan {

struct Drives {  // equal ones
  uint64_t count = 1;
  uint64_t size_bytes = 0;
};
// "8x3.84TB", or "3.84TB" for one drive. `unit`: as of parse_bytes. Code::invalid, also for a size
// that cannot be formatted.
Result<Drives> parse_drives(std::string_view text, std::string_view unit = "");

struct Hardware {
  struct Disk {
    uint64_t capacity_bytes = 0;  // for data, after formatting
    uint32_t drive = 0;           // the partitions of one drive have the same number
  };
  struct Node {
    std::string name;
    std::string rack;  // its fault set; empty: the node is its own
    bool voting = true;
    std::vector<Disk> disks;
    std::string room{};  // empty: it is in neither of two rooms
  };
  std::vector<Node> nodes;
  bool has_hard_disks = false;  // all of its drives, each with a journal
  uint32_t drive_count = 0;
  uint32_t unused_disks = 0;       // of the cluster; they count only for its limit
  std::vector<std::string> notes;  // what was left out of the input

  size_t disk_count() const;
  uint64_t capacity_bytes() const;
  bool has_racks() const;
  std::vector<std::string> rooms() const;  // their names, each once

  // Adds drives to the node, which is created if need be. A large drive becomes several disks, as
  // sp-setup splits it. An empty `rack` is the one that the node has. Code::invalid beyond a limit,
  // for another rack than the node has, and for a name that differs from another only in case.
  Status add(const std::string& node, const std::string& rack, Drives drives);
  // Adds equal nodes. `racks`: how many new ones, or names with commas between them. The nodes go
  // to the racks in turn.
  Status add_nodes(uint64_t count, const std::vector<Drives>& drives, std::string_view racks);
  // Puts each node that has disks and no room into the smaller of two rooms, with its whole rack.
  // Such a node votes only while its room has fewer than two votes. Adds a witness if there is
  // none. Code::invalid with more than two rooms, or if a room has fewer than two disks.
  Status fill_two_rooms();
};

// From the answers to SpLayout and, unless it is null, PlacementGroupDescribe. Only disks that are
// up count.
Hardware hardware_of_cluster(const api::Value& layout, const api::Value& placement_group);

}  // namespace sp::plan

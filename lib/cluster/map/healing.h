// Healing: what the cluster does without an administrator when disks stay down or are added. The
// commands, from feature level 9 on. The settings are fields of Cluster. See sp-healing(7).
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_healing = 9, level_of_healing_by_template = 10;

// Only what is given changes. A number that is 0 means the default.
struct SetHealing {
  std::optional<bool> healing_off;
  std::optional<uint32_t> heal_after_s;
  std::optional<uint64_t> move_bytes_per_second;
  std::optional<bool> splitting_off;
};

// By the management service: the copies of these disks, which are down, are rebuilt on other disks.
// With `undo`: the disks are back. They keep the columns that were not rebuilt yet, and get a share
// of the copies like new disks.
struct HealDisks {
  std::vector<DiskId> disks;
  bool undo = false;
  int64_t now_ms = 0;
  GroupId group = 0;  // only the data of this template; 0: of all
};

}  // namespace sp::map

// Premises: what a command was decided on. A command is agreed some time after that, and a user's
// change may come between the two. So one that destroys something without a user's request carries
// its premise, and is stale when the map says otherwise. From feature level 8 on. Pure.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "platform/base/ids.h"
#include "platform/base/result.h"

namespace sp::map {

struct Map;

// All of a volume or snapshot by which anybody decides that it goes.
struct Seen {
  VolumeId volume = 0;
  uint64_t labels = 0;  // CRC-64 of its name and its tags, as they are encoded
  bool snapshot = false;
  int64_t delete_at_s = 0;            // Lineage::delete_at_s
  std::optional<int64_t> deleted_ms;  // Trashed::deleted_ms; none: it is not in the trash
  // Of a snapshot that goes with its last child, else false: is_needed() and is_needed_by_living().
  bool needed = false, needed_by_living = false;
  bool operator==(const Seen&) const = default;
};

struct Premise {
  std::vector<Seen> volumes;
  std::map<std::string, uint64_t> buckets;  // their versions; 0: never written, or not there
};

Seen seen_of(const Map& map, VolumeId volume);  // which the map has
// Code::stale names the first thing that has changed.
Status check_premise(const Map& map, const Premise& premise);

// Something stands on the snapshot, or the volume is there that it was taken of; perhaps in the
// trash.
bool is_needed(const Map& map, VolumeId snapshot);
// The same, by something outside the trash. `in_use` is filled when it is first of use, and serves
// further calls with the same map.
using LayersInUse = std::optional<std::unordered_set<VolumeId>>;
bool is_needed_by_living(const Map& map, VolumeId snapshot, LayersInUse& in_use);

}  // namespace sp::map

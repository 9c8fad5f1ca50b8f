// Flapping: the recent failures of each disk that made writes wait for a timeout. Its node or
// server fell silent, or a primary evicted its copy. A process that ends is noticed at once, and
// does not count. A value; it is not agreed, so a new leader counts from nothing.
#pragma once
#include <map>
#include <vector>

#include "cluster/map/command.h"
#include "platform/io/clock.h"

namespace sp::beacon {

class Flapping {
 public:
  static constexpr size_t failures_min = 4;
  static constexpr auto window = std::chrono::minutes(2);

  // The command is about to be proposed under this map.
  void note(const map::Map& map, const map::Command& command, io::Instant now);
  // Those that fail again and again, and more than twice as often as any in another fault set.
  std::vector<DiskId> disks(const map::Map& map, io::Instant now);

 private:
  void add(DiskId disk, io::Instant now);

  std::map<DiskId, std::vector<io::Instant>> failures_;  // ascending, never empty
};

}  // namespace sp::beacon

// SlowCopies: finds disks for which nearly every write of this server's primaries waits, whether
// the drive, its controller, its server or its network is the cause. Pure.
//
// The copies of one write are compared, so all have had the same load. A write blames a copy that
// took many times as long as all others. One of those must be on a third node, so that a slow
// primary blames nobody, and must not be of a faster class.
#pragma once
#include <map>
#include <span>
#include <vector>

#include "cluster/map/map.h"
#include "platform/io/clock.h"

namespace sp::serve {

class SlowCopies {
 public:
  // `times`: until each of `disks` had the write. The first disk is that of the primary.
  void note(const map::Map& map, std::span<const DiskId> disks, std::span<const io::Duration> times,
            io::Instant ordered);
  // Forgets disks that are down, or that no write has blamed for long.
  std::vector<DiskId> slow_disks(const map::Map& map, io::Instant now);

 private:
  struct Suspect {
    io::Instant first, last;  // writes that blamed it
    uint32_t blamed = 0;      // lately; a write that does not blame it counts against several
    io::Duration waited{};
  };
  std::map<DiskId, Suspect> suspects_;
};

}  // namespace sp::serve

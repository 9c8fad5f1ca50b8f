#include "tools/plan/node_needs.h"

#include "storage/disk/journal_format.h"

namespace sp::plan {

NodeNeeds needs_of_largest_node(const Hardware& hardware) {
  constexpr uint64_t mib = 1 << 20, table_cache_bytes = 64 * mib;
  // In bytes for each MiB of a disk: 0.8 GiB for each TiB, and 4.5 with small writes, 64
  // snapshots and local reads.
  constexpr uint64_t least_per_mib = 819, most_per_mib = 4608;
  const uint64_t journal_bytes =
      hardware.has_hard_disks ? (disk::journal::device_bytes_useful / mib + 1) * mib : 0;
  NodeNeeds largest;
  for (const Hardware::Node& node : hardware.nodes) {
    NodeNeeds needs;
    for (const Hardware::Disk& disk : node.disks) {
      needs.memory_least += disk.capacity_bytes / mib * least_per_mib + table_cache_bytes;
      needs.memory_most +=
          disk.capacity_bytes / mib * most_per_mib + table_cache_bytes + journal_bytes;
      needs.journal_bytes += journal_bytes;
    }
    if (needs.memory_most > largest.memory_most) largest = needs;
  }
  return largest;
}

}  // namespace sp::plan

#include "cluster/map/encryption_rules.h"

namespace sp::map {

DiskEncryption encryption_of(const Map& map, DiskId disk) {
  const auto found = map.disk_encryption.find(disk);
  DiskEncryption row = found == map.disk_encryption.end() ? DiskEncryption() : found->second;
  row.disk = disk;
  row.wanted = row.wanted || map.cluster.encrypts_disks;
  return row;
}

NodeId converting_node(const Map& map) {
  if (map.cluster.encryption_paused) return 0;
  NodeId lowest = 0;
  for (const auto& [id, disk] : map.disks) {
    if (lowest != 0 && disk.server.node >= lowest) continue;
    const DiskEncryption row = encryption_of(map, id);
    if (row.wanted && !row.is_encrypted() && row.problem.empty() && map.disk_serves(id))
      lowest = disk.server.node;
  }
  return lowest;
}

}  // namespace sp::map

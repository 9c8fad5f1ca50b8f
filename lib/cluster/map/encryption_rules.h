// Which disks are to be encrypted, and whose turn it is (map/disk_encryption.h). Pure.
#pragma once
#include <string_view>

#include "cluster/map/map.h"

namespace sp::map {

// A server reports a disk that it has no key for as a stranger, whose text begins so.
constexpr std::string_view locked_disk_prefix = "it is locked. ";
// DiskEncryption::problem begins so if the disk is open, but its node has lost the secret.
constexpr std::string_view locking_disk_prefix = "it will be locked when its server restarts";

// Also of a disk without a row. `wanted` includes the setting of the cluster.
DiskEncryption encryption_of(const Map& map, DiskId disk);

// The node that converts its disks now, or 0. One node at a time does, so that a disk set has only
// one copy that is slower or is being overwritten. A disk with a problem holds up no other node.
NodeId converting_node(const Map& map);

}  // namespace sp::map

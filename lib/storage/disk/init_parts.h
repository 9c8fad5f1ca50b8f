// Makes a drive several disks of a cluster: equal partitions, with ids in a row. A drive that has
// exactly these partitions keeps its table. A run that was interrupted can be repeated, and keeps
// the disks that it has made.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "storage/disk/init.h"

namespace sp::disk {

struct MadeDisk {
  std::string path;
  Superblock superblock;
};

// Runs initialise() to its end.
using InitialiseNow = std::function<Result<Superblock>(const InitRequest&)>;

// `request` names the drive and the first id. No part is formatted unless all may be. Errors as of
// initialise() and WholeDrive.
Result<std::vector<MadeDisk>> initialise_parts(const InitRequest& request, uint32_t count,
                                               const InitialiseNow& initialise_now);

}  // namespace sp::disk

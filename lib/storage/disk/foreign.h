// Foreign: what others keep on a device or in a file, by libblkid(3), which knows the formats of
// file systems, volume managers, RAID and partitions. Outside the seam of io, for commands only.
#pragma once
#include <string>
#include <vector>

#include "storage/disk/probe.h"

namespace sp::disk {

// Each once, by the names that probe() has for them, else by those of libblkid in lower case.
// Code::io when it cannot be read. With a size: of that range only.
Result<std::vector<Holding>> foreign_holdings(const std::string& path, uint64_t offset = 0,
                                              uint64_t size_bytes = 0);

// Adds those of `more` whose names are not there yet.
void merge_holdings(std::vector<Holding>& holds, std::vector<Holding> more);

// Makes libblkid find nothing more: what lies behind the regions that a format writes would let
// others take the device for theirs, as mdadm and ZFS do.
Status wipe_foreign(const std::string& path);

}  // namespace sp::disk

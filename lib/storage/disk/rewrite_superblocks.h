// Changing the superblock of a disk that holds data. A superblock is not written atomically, so one
// copy is whole at every moment: the two are written one after the other, a broken one first.
#pragma once
#include "storage/disk/superblock.h"

namespace sp::disk {

// Makes both copies equal to `superblock`, durably. A copy that is so already is not written.
// `disk` outlives the call, or drops its completions.
void rewrite_superblocks(io::Disk& disk, const Superblock& superblock, io::DiskDone done);

}  // namespace sp::disk

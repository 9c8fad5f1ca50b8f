// Whether an output would overwrite a disk of a cluster.
#pragma once
#include <string>

#include "platform/base/ids.h"
#include "platform/base/result.h"

namespace sp::replicate {

// Code::refused if the file or block device has a superblock at its start or its end, or in one of
// its partitions. "-" and an empty path are standard output.
// With `own`, a regular file counts only if it is a disk of that cluster: another one may be the
// image of a volume that a nested cluster uses as its disk.
Status check_no_cluster_disk(const std::string& output, ClusterId own = 0);

}  // namespace sp::replicate

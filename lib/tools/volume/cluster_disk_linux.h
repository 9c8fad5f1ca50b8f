// Whether an output would overwrite a disk of a cluster.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::replicate {

// Code::refused if the file or block device has a superblock at its start or its end, or in one of
// its partitions. "-" and an empty path are standard output.
Status check_no_cluster_disk(const std::string& output);

}  // namespace sp::replicate

// A claim is a name that one process of a host holds until it ends, such as the number of a client.
// Only the services, and users who may read the cluster's key, can keep a process from a claim.
//
// A claim is a lock on one byte of /run/sp/claims, which only root and the services may open. A
// process that can open the key file locks that byte there too, since a cluster that runs without
// the package has no /run/sp. The process also binds an abstract socket, which is all that older
// programs take and see. Any user can bind such a socket, so one counts as a claim only when its
// owner is a service or may read the key, or when the kernel does not say who owns it.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::cli {

// Takes one of `names`, and gives its index: the first that nobody holds, else the first that only
// a stranger's socket holds. Code::refused when all are claimed.
Result<size_t> claim_one_of(const std::string& key_file, const std::vector<std::string>& names);

}  // namespace sp::cli

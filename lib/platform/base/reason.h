// Reason: why an operation failed, for callers that must know more than the Code of its Error.
// Programs branch on these and never on a message. The numbers are neither stored nor sent.
#pragma once
#include "platform/base/result.h"

namespace sp {

enum class Reason : unsigned char {
  none,

  // Errors of the control API that share their Code with another one. api/errors.cc has the names.
  not_active,
  too_many_requests,
  no_such_call,
  wrong_method,
  too_large,
  not_supported,
  in_use,
  other_version,
  forbidden,
  over_quota,
  cluster_unreachable,
  not_member,

  unknown_name,  // no volume or snapshot has the name, not even in the trash
  unknown_client,
  unknown_cluster,
  no_multi_cluster,   // the service does not know the prefix MultiCluster/
  level_too_low,      // the cluster needs a higher feature level for the request
  level_unsupported,  // a service is too old for the requested feature level
  bad_frame,
  journal_missing,  // a disk needs its journal, and does not find it
  hopeless_share,   // another attempt to serve the NFS share would fail too
};

}  // namespace sp

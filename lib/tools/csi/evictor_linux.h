// The evictor: it gives a dead worker the taint out-of-service, so that Kubernetes moves its pods
// and has their volumes fenced. It removes the taint when the worker has restarted.
//
// The safety of the data does not depend on its judgement, because the servers fence the worker.
// The taint is its only record. Each patch names the version of the node that was judged, so
// several controllers may run. Thread rule: a thread of its own.
#pragma once
#include "api/client.h"
#include "platform/base/log.h"
#include "tools/csi/kubernetes_linux.h"

namespace sp::csi {

// It does nothing while `account` gives Code::not_found.
[[noreturn]] void run_evictor(api::ClientOptions access,
                              const std::function<Result<Kubernetes>()>& account, Log& log);

}  // namespace sp::csi

// The answer to wire::AskLogs: what the drives of this server have confirmed, for sp-bench.
// Thread rule: one reactor. The context outlives the reads of its disks.
#pragma once
#include <functional>

#include "cluster/wire/log_messages.h"
#include "storage/serve/context.h"

namespace sp::serve {

// `done` may run inside the call. Damage that the verification finds is repaired.
void report_logs(Context& context, const wire::AskLogs& question,
                 std::function<void(const wire::LogsReply&)> done);

}  // namespace sp::serve

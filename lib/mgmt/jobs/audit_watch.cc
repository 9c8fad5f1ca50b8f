// Runs the audit::Monitor of a management service that has an audit log.
#include "audit/monitor.h"
#include "mgmt/requests/job.h"

namespace sp::mgmt {

namespace {

struct AuditMonitor : audit::Monitor {
  explicit AuditMonitor(Core& core)
      : Monitor(core.host, *core.options.access.audit, core.options.self) {}
};

// The monitor must keep ticking while a proposal waits for a quorum.
Task<Status> watch_audit_log(Job& job) {
  if (const auto command = job.core().shared<AuditMonitor>().tick(job.map()))
    job.core().tasks.add(job.propose_or_report(*command));
  return Status();
}

}  // namespace

JobSpec audit_job() {
  return {.name = "audit",
          .run = watch_audit_log,
          .also_when_inactive = true,
          .has_work = [](Core& core) { return core.options.access.audit != nullptr; }};
}

}  // namespace sp::mgmt

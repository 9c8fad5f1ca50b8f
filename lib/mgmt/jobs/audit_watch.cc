#include "mgmt/jobs/audit_watch.h"

#include "mgmt/core.h"

namespace sp::api {

AuditWatch::AuditWatch(std::shared_ptr<Core> core)
    : core_(std::move(core)), timer_(core_->host.reactor) {
  if (!core_->options.access.audit) return;
  monitor_.emplace(core_->host, *core_->options.access.audit, core_->options.self);
  look();
}

// The Store holds the requests that read it, and these hold the Core.
AuditWatch::~AuditWatch() { core_->options.access.audit.reset(); }

void AuditWatch::look() {
  timer_.arm(std::chrono::seconds(1), [this] { look(); });
  if (const auto command = monitor_->tick(core_->member.map()))
    core_->member.command(*command, [](const Result<uint64_t>&) {});
}

}  // namespace sp::api

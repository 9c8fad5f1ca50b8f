// AuditWatch: runs the audit::Monitor of a management service that has an audit log.
// Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>

#include "audit/monitor.h"

namespace sp::api {

struct Core;

class AuditWatch {
 public:
  explicit AuditWatch(std::shared_ptr<Core> core);
  ~AuditWatch();

 private:
  void look();

  std::shared_ptr<Core> core_;
  std::optional<audit::Monitor> monitor_;
  io::Timer timer_;
};

}  // namespace sp::api

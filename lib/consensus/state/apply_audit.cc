// The command by which a service reports that it has lost audit records (map/audit.h).
#include "consensus/state/apply.h"

namespace sp::state {

Status apply_one(Draft& draft, const map::NoteAuditLoss& command) {
  constexpr size_t why_bytes_max = 500;
  const ServiceId service = command.row.service;
  if (!draft.map().nodes.contains(service.node)) return no_node(service.node);
  const bool has_log = service.kind == ServiceKind::beacon || service.kind == ServiceKind::mgmt;
  if (!has_log || service.instance != 1)
    return Error(Code::invalid, text(service) + " has no audit log");
  map::AuditLoss& row = draft.edit<map::AuditLoss>(service);
  row = command.row;
  if (row.why.size() > why_bytes_max) row.why.resize(why_bytes_max);
  return {};
}

}  // namespace sp::state

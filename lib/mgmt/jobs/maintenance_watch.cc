// Notes which maintenances have ended well (mgmt/planning/planned_warnings.h). Every management
// service does, because each may have to answer sp-status.
#include "mgmt/planning/planned_warnings.h"
#include "mgmt/requests/job.h"

namespace sp::mgmt {

namespace {

bool has_maintenance(Core& core) { return !core.map().maintenance.empty(); }

Task<Status> follow_maintenance(Job& job) {
  Core& core = job.core();
  if (core.has_lease()) core.shared<EndedMaintenance>().follow(core.map(), core.time_ms());
  co_return {};
}

}  // namespace

JobSpec maintenance_job() {
  return {.name = "maintenance",
          .run = follow_maintenance,
          .also_when_inactive = true,
          .has_work = has_maintenance};
}

}  // namespace sp::mgmt

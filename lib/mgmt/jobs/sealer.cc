// Proposes the steps of mgmt/planning/sealing.h, one at a time. It runs in every management
// service, because the active one may be on a new node that cannot open the secrets yet. A step
// that another service has overtaken is stale.
#include <fmt/format.h>
#include "cluster/map/host_secrets.h"
#include "mgmt/planning/sealing.h"
#include "mgmt/requests/job.h"

namespace sp::mgmt {

namespace {

constexpr io::Duration sealing_step_pause = std::chrono::milliseconds(10);
constexpr io::Duration active_service_lead = std::chrono::seconds(1);

// All that can make another step necessary.
std::string sealing_situation(const map::Map& map) {
  const map::Sealing* const sealing = map::sealing_of(map);
  if (sealing == nullptr) return "";
  return fmt::format("{} {} {} {}", sealing->revision, map.cluster.trust_version, map.nodes.size(),
                     map.cluster.recovery_key);
}

Task<Status> seal_secrets(Job& job) {
  Core& core = job.core();
  for (bool has_proposed = false;;) {
    const std::string seen = sealing_situation(core.map());
    const bool leads = has_proposed || core.in_place();
    SP_AWAIT_DONE(core.delay(leads ? sealing_step_pause : active_service_lead));
    if (!leads && seen != sealing_situation(core.map())) continue;
    std::optional<map::Command> step;
    {  // the opened keys do not stay in memory during a wait
      SP_CO_TRY(const auto keys, wire::open_keys(core.map(), core.options.access.node_keys.get()));
      step = next_sealing_step(core.map(), core.options.self.node, keys, core.host.random);
    }
    has_proposed = step.has_value();
    if (step) SP_AWAIT_CHECK(core.propose(*step));
    job.report({});
    while (!step && seen == sealing_situation(core.map())) SP_AWAIT_DONE(core.map_change());
  }
}

}  // namespace

JobSpec sealing_job() {
  return {.name = "sealing",
          .run = seal_secrets,
          .also_when_inactive = true,
          .has_work = [](Core& core) { return map::sealing_of(core.map()) != nullptr; },
          .retry_max = std::chrono::seconds(1)};
}

}  // namespace sp::mgmt

#include "mgmt/status/audit_warnings.h"

#include <fmt/format.h>

#include <set>

#include "audit/store.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/sealing.h"

namespace sp::mgmt {

namespace {

constexpr int64_t audit_loss_shown_ms = 3'600'000;

}  // namespace

void audit_warnings(const map::Map& map, ServiceId self, const audit::Store* store, int64_t now_ms,
                    Findings& findings) {
  auto losses = map.audit_losses;
  // The map learns of it only a moment later.
  if (const audit::Health own = store != nullptr ? store->health() : audit::Health();
      !own.why.empty())
    losses[self] = {self, own.lost + own.waiting, now_ms, own.why};
  for (const auto& [id, loss] : losses) {
    const auto node = map.nodes.find(id.node);
    if (node == map.nodes.end()) continue;
    const auto service = map.services.find(id);
    const bool is_beacon = id.kind == ServiceKind::beacon;
    const bool runs =
        is_beacon ? node->second.up : service != map.services.end() && service->second.up;
    const std::string who = fmt::format("sp-{} on node {}", is_beacon ? "beacon" : "mgmt", id.node);
    if (runs && !loss.why.empty())
      findings
          .warn(FindingCode::audit_lost,
                fmt::format("{} cannot write its audit log ({}); records not written: {}", who,
                            loss.why, loss.records))
          .of_node(id.node);
    else if (loss.records != 0 && now_ms - loss.noted_ms < audit_loss_shown_ms)
      findings
          .warn(FindingCode::audit_lost,
                fmt::format("{} has lost records of its audit log: {}", who, loss.records))
          .of_node(id.node);
  }
}

void secret_warnings(const map::Map& map, Findings& findings) {
  if (map.secret_keys.empty()) return;
  std::set<NodeId> nodes;
  for (const auto& [id, service] : map.services)
    if (service.up && (id.kind == ServiceKind::mgmt || map::protocol_of(service)))
      nodes.insert(id.node);
  for (const NodeId node : nodes)
    if (const auto hosts = hosts_locked_for(map, node); !hosts.empty())
      findings
          .warn(FindingCode::secret_locked,
                fmt::format("node {} cannot open the sealed secret of host {}; use 'sp-target "
                            "recover-secrets', or set the secret again",
                            node, some_of(hosts)))
          .of_node(node);
}

}  // namespace sp::mgmt

#include "tools/cli/active_mgmt.h"

#include <fmt/format.h>

#include "tools/cli/api_access.h"

namespace sp::cli {

Status check_active_mgmt(const ClusterOptions& cluster) {
  SP_TRY(const Config config, cluster.load());
  SP_TRY(const NodeConfig node, cluster.own(config));
  SP_TRY(api::ClientOptions options, own_api_options(config, node));
  options.timeout = std::chrono::seconds(1);
  api::Client own(std::move(options));
  SP_TRY(const api::Value services, own.get("ServersListBlocked"));
  if (services["clusterStatus"].text_or_empty() == "down")
    return Error(Code::unreachable, fmt::format("node {} sees no quorum", node.id));
  if (!services["mgmt"][std::to_string(node.id)]["active"].boolean_or_false())
    return Error(Code::transient, fmt::format("management is not active on node {}", node.id));
  return {};
}

}  // namespace sp::cli

#include "tools/cli/active_mgmt.h"

#include <fmt/format.h>

#include "tools/cli/api_access.h"

namespace sp::cli {

namespace {

Result<api::Value> ask_for_services(api::ClientOptions options) {
  options.timeout = std::chrono::seconds(1);
  return api::Client(std::move(options)).get("ServersListBlocked");
}

}  // namespace

Status check_active_mgmt(const ClusterOptions& cluster) {
  SP_TRY(const Config config, cluster.load());
  SP_TRY(const NodeConfig node, cluster.own(config));
  auto options = own_api_options(config, node);
  Result<api::Value> answer = options.ok() ? ask_for_services(*options) : options.error();
  // The floating address serves all tokens, so it must not depend on the one of this node.
  if (!options.ok() || (!answer.ok() && answer.error().code() == Code::not_authorised))
    if (auto local = local_api_options(config, node)) answer = ask_for_services(std::move(*local));
  SP_TRY(const api::Value services, std::move(answer));
  if (services["clusterStatus"].text_or_empty() == "down")
    return Error(Code::unreachable, fmt::format("node {} sees no quorum", node.id));
  if (!services["mgmt"][std::to_string(node.id)]["active"].boolean_or_false())
    return Error(Code::transient, fmt::format("management is not active on node {}", node.id));
  return {};
}

}  // namespace sp::cli

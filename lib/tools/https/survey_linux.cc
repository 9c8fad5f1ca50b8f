#include "tools/https/survey_linux.h"

#include <fmt/format.h>

#include <future>

namespace sp::https {

namespace {

api::HttpAnswer ask_node(const std::shared_ptr<api::Transport>& transport, NodeId node,
                         const std::vector<io::Address>& addresses, const std::string& target) {
  api::HttpAnswer answer;
  for (const io::Address& address : addresses) {
    answer = api::HttpCall(transport, address, {.target = target, .wants_authority = true}).run();
    if (answer.ok()) break;
  }
  if (answer.node == 0 || answer.node == node) return answer;
  return {.outcome = api::HttpAnswer::Outcome::untrusted,
          .why = fmt::format("node {} answers at its address", answer.node)};
}

}  // namespace

std::map<NodeId, api::HttpAnswer> survey(const cli::Config& config,
                                         const std::shared_ptr<api::Transport>& transport,
                                         api::Purpose services, const std::string& target) {
  const bool is_api = services == api::Purpose::api;
  std::map<NodeId, std::future<api::HttpAnswer>> asked;
  for (const auto& [id, node] : config.nodes) {
    if (is_api && !node.mgmt) continue;
    asked[id] =
        std::async(std::launch::async, ask_node, transport, id,
                   cli::addresses_of(node, is_api ? node.api_port : node.stat_port), target);
  }
  std::map<NodeId, api::HttpAnswer> answers;
  for (auto& [id, coming] : asked) answers[id] = coming.get();
  return answers;
}

Result<wire::TrustList> fetch_trust(const cli::Config& config,
                                    const std::shared_ptr<api::Transport>& transport) {
  wire::TrustList newest;
  for (const auto& [id, answer] : survey(config, transport, api::Purpose::api, api::trust_path)) {
    if (answer.node == 0) continue;
    const auto list = wire::TrustList::parse(answer.body);
    if (list.ok() && list->cluster == config.cluster_id && cli::is_newer(*list, newest))
      newest = *list;
  }
  if (newest.cluster != 0) return newest;
  return Error(Code::unreachable, "no trusted management service answers: see 'sp-cert list'");
}

}  // namespace sp::https

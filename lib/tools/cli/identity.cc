#include "tools/cli/identity.h"

#include <fmt/format.h>

#include "platform/base/client_id.h"
#include "tools/cli/claim.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/own_host.h"

namespace sp::cli {

namespace {

std::string claim_of_client(const Config& config, NodeId node, uint8_t instance) {
  return fmt::format("sp-client-{:x}-{}-{}", config.cluster_id, node, instance);
}

// On all networks, because the first one may be down when a host starts.
std::vector<io::Address> all_beacons(const Config& config) {
  std::vector<io::Address> all;
  for (const auto& [id, node] : config.nodes) {
    for (io::Address& address : addresses_of(node, node.beacon_port))
      all.push_back(std::move(address));
  }
  return all;
}

}  // namespace

Result<member::Options> member_options(io::Host& host, const Config& config, const NodeConfig& node,
                                       ServiceKind kind, uint8_t instance,
                                       const io::Address& address) {
  if (kind != ServiceKind::client || instance != 1) SP_CHECK(check_is_node(node.id));
  member::Options options;
  SP_TRY(options.key, load_credentials(config, node));
  const ServiceId id{kind, node.id, instance};
  options.self = {.cluster = config.cluster_id, .service = id, .start_id = host.random.number()};
  // No other beacon than that of its node lets a service register.
  options.beacons =
      map::is_host(node.id) ? all_beacons(config) : addresses_of(node, node.beacon_port);
  options.registration = {.id = id,
                          .up = true,
                          .start_id = options.self.start_id,
                          .address = address.host.empty() ? "" : address.text(),
                          .version = SP_VERSION,
                          .started_ms = host.clock.wall_ms()};
  return options;
}

Status claim_client_instance(const Config& config, NodeId node, uint8_t instance) {
  SP_CHECK(check_is_node(node));
  const auto claimed = claim_one_of(config.key_file, {claim_of_client(config, node, instance)});
  if (claimed.ok()) return {};
  if (claimed.error().code() != Code::refused) return claimed.error();
  return Error(Code::refused, fmt::format("another process of this host is client {}: end it first",
                                          client_of(node, instance)));
}

Result<uint8_t> claim_client_instance(const Config& config, NodeId node) {
  SP_CHECK(check_is_node(node));
  constexpr uint8_t first = 2;
  std::vector<std::string> names;
  for (uint8_t instance = first; instance <= client_instance_max; ++instance)
    names.push_back(claim_of_client(config, node, instance));
  const auto claimed = claim_one_of(config.key_file, names);
  if (claimed.ok()) return static_cast<uint8_t>(first + *claimed);
  if (claimed.error().code() != Code::refused) return claimed.error();
  return Error(Code::refused,
               fmt::format("all {} clients of this host are in use: end one, or attach by sp-block",
                           client_instance_max - 1));
}

}  // namespace sp::cli

// The networks between the nodes: draining one, and reading the addresses again.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/node_addresses.h"
#include "consensus/state/apply.h"

namespace sp::state {

namespace {

Status check_networks_left(const map::Map& map, uint32_t drained_networks) {
  const auto is_drained = [drained_networks](uint8_t network) {
    return map::is_drained(drained_networks, network);
  };
  for (auto one = map.nodes.begin(); one != map.nodes.end(); ++one) {
    const map::NodeIps ips = map::ips_of(one->second);
    for (auto other = std::next(one); other != map.nodes.end(); ++other) {
      if (std::ranges::all_of(map::shared_networks(ips, map::ips_of(other->second)), is_drained))
        return Error(Code::refused,
                     fmt::format("nodes {} and {} have no other network that is not drained",
                                 one->first, other->first));
    }
  }
  return {};
}

}  // namespace

Status apply_one(Draft& draft, const map::DrainNetwork& command) {
  // The drain of a network that has been removed meanwhile can still be ended.
  const size_t count = map::network_count(draft.map());
  if (command.network == 0 || command.network > (command.drained ? count : limits::networks_max))
    return Error(Code::not_found,
                 fmt::format("there is no network {}: the cluster has {}", command.network, count));
  const uint32_t before = draft.map().cluster.drained_networks;
  const uint32_t bit = 1U << (command.network - 1);
  const uint32_t after = command.drained ? before | bit : before & ~bit;
  if (after == before) return {};
  if (command.drained) {
    if (Status left = check_networks_left(draft.map(), after); !left.ok())
      return std::move(left).error().with(
          fmt::format("network {} cannot be drained", command.network));
  }
  draft.edit_cluster().drained_networks = after;
  return {};
}

Status apply_one(Draft& draft, const map::ReloadAddresses& command) {
  if (command.reloads > draft.map().cluster.reloads) draft.edit_cluster().reloads = command.reloads;
  return {};
}

}  // namespace sp::state

#include "sim/fault/network_faults.h"

#include <fmt/format.h>

#include "platform/base/checksum.h"

namespace sp::sim {

namespace {

constexpr uint64_t strike_pause_ms_max = 1200;
constexpr uint8_t address_changes_max = 200;

}  // namespace

NetworkFaults::NetworkFaults(Cluster& cluster, uint64_t seed)
    : cluster_(cluster), random_(mix64(seed ^ 0x2e75U)) {}

void NetworkFaults::start(bool may_hit_first) {
  spared_ = may_hit_first ? static_cast<uint8_t>(random_.below(cluster_.setup.networks)) : 0;
  running_.emplace();
  strike();
}

void NetworkFaults::heal() {
  if (!running_) return;
  running_.reset();
  for (const Cluster::Node& node : cluster_.nodes) {
    for (uint8_t network = 0; network < limits::networks_max; ++network)
      cluster_.world.net().set_interface(node.ip, network, {});
  }
}

io::SimInterfaceFault NetworkFaults::draw_fault() {
  switch (random_.below(10)) {
    case 0:
    case 1: return {.is_mute = true, .is_deaf = true};
    case 2: return {.is_mute = true};
    case 3: return {.is_deaf = true};
    case 4: return {.has_small_mtu = true};
    case 5: return {.loss = 0.01 * static_cast<double>(1 + random_.below(20))};
    case 6: return {.garbling = 0.01 * static_cast<double>(1 + random_.below(20))};
    case 7: return {.delay = std::chrono::milliseconds(1 + random_.below(100))};
    default: return {};  // it works again
  }
}

void NetworkFaults::strike() {
  cluster_.world.at(std::chrono::milliseconds(1 + random_.below(strike_pause_ms_max)),
                    running_->guard([this] { strike(); }));
  const uint32_t networks = cluster_.setup.networks;
  const auto network = static_cast<uint8_t>((spared_ + 1 + random_.below(networks - 1)) % networks);
  Cluster::Node& chosen = cluster_.nodes[random_.below(cluster_.nodes.size())];
  const uint64_t kind = random_.below(12);
  if (kind == 0 && network != 0) return change_address(chosen, network);
  if (kind == 1)  // also the spared network: a drained network must still serve in need
    return cluster_.administrate(Management::post(
        "SpNetworkDrain", fmt::format(R"({{"network":{},"end":{}}})", 1 + random_.below(networks),
                                      chosen.id % 3 == 0)));

  const bool hits_switch = kind % 2 == 0;
  const io::SimInterfaceFault fault = draw_fault();
  cluster_.note(
      fmt::format("network {} at {}: mute={} deaf={} small_mtu={} loss={} garbling={} delay_ns={}",
                  network + 1, hits_switch ? "all nodes" : chosen.ip, fault.is_mute, fault.is_deaf,
                  fault.has_small_mtu, fault.loss, fault.garbling, fault.delay.count()));
  for (const Cluster::Node& node : cluster_.nodes) {
    if (hits_switch || &node == &chosen)
      cluster_.world.net().set_interface(node.ip, network, fault);
  }
}

// The administrator is careless, and removes the old address before the reload.
void NetworkFaults::change_address(Cluster::Node& node, uint8_t network) {
  if (addresses_changed_ == address_changes_max) return;
  std::string& ip = node.other_ips.at(network - 1U);
  cluster_.world.net().release_address(ip);
  ip = fmt::format("10.10{}.{}.{}", network, ++addresses_changed_, node.id);
  cluster_.note(fmt::format("network {} gets the address {} node={}", network + 1, ip, node.id));
  cluster_.world.net().add_interface(node.ip, network, ip);
  cluster_.administrate(Management::post("SpNodesReload", "{}"));
}

Steadiness::Steadiness(Cluster& cluster) : cluster_(cluster) {
  for (const auto& [id, set] : cluster.newest_map()->sets) epochs_[id] = set.epoch;
  for (const Cluster::Node& node : cluster.nodes) {
    if (node.beacon.up) terms_[node.id] = node.beacon.beacon->view().term;
  }
}

std::string Steadiness::check() const {
  const map::Map& map = *cluster_.newest_map();
  for (const auto& [id, epoch] : epochs_) {
    if (map.sets.at(id).epoch != epoch) return fmt::format("set {} has a new epoch", id.index);
  }
  for (const auto& [id, term] : terms_) {
    const Cluster::Node& node = cluster_.node(id);
    if (node.beacon.beacon->view().term != term)
      return fmt::format("node {} has seen an election", id);
    if (!map.nodes.at(id).up) return fmt::format("node {} was declared down", id);
    if (node.server && node.server->member->lease_until() <= node.server->host->host().clock.now())
      return fmt::format("the server of node {} has lost its lease", id);
  }
  return "";
}

}  // namespace sp::sim

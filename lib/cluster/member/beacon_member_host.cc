// What a host that is no node does differently (map/client_host.h): it may use any beacon, and it
// keeps its keys itself.
#include <algorithm>

#include "cluster/map/node_roles.h"
#include "cluster/member/beacon_member.h"
#include "cluster/wire/trust.h"

namespace sp::member {

void BeaconMember::start_as_host() {
  keys_.emplace(
      host_, networks_.trust(),
      KeyKeeper::Options{options_.self.service.node, options_.key.node_keys, options_.run_blocking},
      [this](const map::Command& change, Callback<void(Result<uint64_t>)> done) {
        command(change, std::move(done));
      });
  if (!options_.is_guest) keys_->start();
  options_.registration.up = true;
  draw_beacon();
}

// At random, so that the hosts of a beacon that has ended spread over all others. A beacon that has
// just failed is tried last.
void BeaconMember::draw_beacon() {
  std::vector<io::Address>& beacons = options_.beacons;
  const bool is_first = map_.index == 0 && (!is_onlooker_ || served_ == io::Instant{});
  std::swap(beacons[next_beacon_], beacons.back());
  for (size_t left = beacons.size() - (is_first ? 0 : 1); left > 1; --left)
    std::swap(beacons[left - 1], beacons[host_.random.below(left)]);
  next_beacon_ = 0;
}

std::vector<io::Address> BeaconMember::beacons_by_map() const {
  std::vector<io::Address> beacons;
  for (const auto& [id, node] : map_.nodes) {
    const auto address = io::Address::parse(node.address);
    if (!address.ok() || id == options_.self.service.node ||
        map::is_confined(map::roles_of(map_, id)))
      continue;
    for (const std::string& ip : map::ips_of(node)) {
      if (!ip.empty()) beacons.push_back({ip, address->port});
    }
  }
  return beacons;
}

// So a host finds nodes that were added after its sp.toml was written.
void BeaconMember::learn_all_beacons() {
  std::vector<io::Address> beacons{options_.beacons[next_beacon_]};
  const auto add = [&beacons](const io::Address& address) {
    if (std::ranges::count(beacons, address) == 0) beacons.push_back(address);
  };
  for (const io::Address& address : beacons_by_map()) add(address);
  for (const io::Address& address : configured_beacons_) add(address);
  options_.beacons = std::move(beacons);
  next_beacon_ = 0;
}

// The beacon of a confined node could supply a false map.
bool BeaconMember::may_use_beacon(const wire::Identity& peer) const {
  if (roams()) return !map::is_confined(networks_.trust().list().roles_of(peer.service.node));
  return !peer.has_node_key || peer.service.node == options_.self.service.node;
}

void BeaconMember::tick_as_host() {
  const io::Instant now = host_.clock.now();
  if (now - served_ > limits::beacon_silent_after + limits::host_report_interval)
    return drop_connection("the beacon follows no leader");
  if (map_.index != 0 && !options_.is_guest) keys_->tick(map_, "", false);
  if (now - reported_ >= limits::host_report_interval) send_lease_request();
}

}  // namespace sp::member

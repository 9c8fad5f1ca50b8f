#include "mgmt/http/other_addresses.h"

#include "cluster/map/node_addresses.h"
#include "platform/io/beat.h"

namespace sp::mgmt {

namespace {

constexpr auto address_look_interval = std::chrono::milliseconds(250);
constexpr size_t addresses_served_max = 16;  // each has its own threads

}  // namespace

OtherAddresses::OtherAddresses(io::Host& host, const member::View& view, NodeId node,
                               std::vector<io::Address> configured, Start start)
    : host_(host),
      view_(view),
      node_(node),
      configured_(std::move(configured)),
      start_(std::move(start)),
      timer_(host.reactor) {
  look();
}

void OtherAddresses::look() {
  timer_.arm(io::until_beat(host_.clock, address_look_interval), [this] { look(); });
  for (const io::Address& address : configured_) serve(address.host);
  const map::Map& map = view_.map();
  const auto node = map.nodes.find(node_);
  if (node == map.nodes.end()) return;
  for (const std::string& ip : map::ips_of(node->second)) serve(ip);
}

void OtherAddresses::serve(const std::string& ip) {
  if (ip.empty() || ip == configured_.front().host) return;
  const auto [place, is_new] = servers_.try_emplace(ip);
  if (place->second) return;
  auto server = servers_.size() <= addresses_served_max
                    ? start_({ip, configured_.front().port})
                    : Error(Code::refused, "the addresses have changed too often: restart sp-mgmt");
  if (server.ok())
    place->second = std::move(server).value();
  else if (is_new)
    host_.log.warning("cannot listen on an address of this node",
                      {{"address", ip}, {"why", server.error().message()}});
}

}  // namespace sp::mgmt

#include "consensus/beacon/links.h"

#include <algorithm>

#include "cluster/map/network.h"
#include "cluster/map/node_roles.h"
#include "cluster/wire/trust.h"

namespace sp::beacon {

Links::Links(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self, Events events)
    : host_(host), networks_(host, key, self), events_(std::move(events)) {}

Status Links::listen(const io::Address& address, bool has_other_networks) {
  return networks_.listen(address, has_other_networks, [this](std::unique_ptr<io::Socket> socket) {
    if (links_.size() >= limits::connections_per_service_max) {
      host_.log.warning("connection refused",
                        {{"peer", socket->peer().text()}, {"why", "this beacon has too many"}});
      return;
    }
    const LinkId id = ++last_;
    links_[id] = {};
    start(id, std::move(socket), true);
  });
}

LinkId Links::dial(NodeId node, const io::Address& address, const std::string& other_addresses) {
  wire::AddressBook book = networks_.book();
  book.drained_networks = 0;  // the first network says which process is the node
  book.nodes[node] = map::ips_of(address.host, other_addresses);
  wire::Route route = book.route(networks_.self(), {ServiceKind::beacon, node, 1}, address);
  const LinkId id = ++last_;
  links_[id].attempt = networks_.dial(std::move(route), limits::connect_timeout,
                                      [this, id](Result<std::unique_ptr<io::Socket>> socket) {
                                        if (socket.ok())
                                          start(id, std::move(socket).value(), false);
                                        else
                                          closed(id, socket.error());
                                      });
  return id;
}

void Links::start(LinkId id, std::unique_ptr<io::Socket> socket, bool accepting) {
  links_.at(id).peer = socket->peer();
  links_.at(id).is_from_elsewhere = !is_own(socket->peer().host);
  links_.at(id).connection = networks_.start(
      std::move(socket), accepting,
      {[this, id](const wire::Identity& peer) { events_.ready(id, peer); },
       [this, id](wire::Message message) { events_.message(id, std::move(message)); },
       [this, id](const Error& why) { closed(id, why); }});
}

void Links::closed(LinkId id, const Error& why) {
  links_.erase(id);
  events_.closed(id, why);
}

void Links::send(LinkId id, wire::Message message) {
  const auto it = links_.find(id);
  if (it != links_.end() && it->second.connection) it->second.connection->send(std::move(message));
}

void Links::close(LinkId id) { links_.erase(id); }

io::Address Links::peer(LinkId id) const {
  const auto it = links_.find(id);
  return it == links_.end() ? io::Address() : it->second.peer;
}

bool Links::is_from_elsewhere(LinkId id) const {
  const auto it = links_.find(id);
  return it != links_.end() && it->second.is_from_elsewhere;
}

bool Links::is_confined(NodeId node) const {
  return map::is_confined(networks_.trust().list().roles_of(node));
}

bool Links::is_own(const std::string& ip) const {
  if (ip == networks_.address().host || ip.starts_with("127.") || ip == "::1") return true;
  const auto own = networks_.book().nodes.find(networks_.self().service.node);
  if (own == networks_.book().nodes.end()) return false;
  // sp.toml may spell an IPv6 address otherwise than the kernel.
  return std::ranges::any_of(own->second, [&ip](const std::string& written) {
    if (written == ip || written.find(':') == std::string::npos) return written == ip;
    const auto parsed = map::Network::parse(written);
    return parsed && parsed->ip() == ip;
  });
}

std::vector<wire::WayNews> Links::ways(LinkId id) const { return links_.at(id).connection->ways(); }

uint8_t Links::protocol(LinkId id) const { return links_.at(id).connection->protocol(); }

}  // namespace sp::beacon

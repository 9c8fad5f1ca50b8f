#include "consensus/beacon/peers.h"

#include <algorithm>
#include <iterator>

#include "cluster/wire/beacon_messages.h"
#include "cluster/wire/path_rules.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using wire::MessageType;

namespace {
constexpr auto dial_back_after = std::chrono::seconds(1);
constexpr auto all_ways_down_after = std::chrono::seconds(3);  // longer than dialling again takes
constexpr auto unheard_after = limits::peer_ping_interval * 3 / 2;
constexpr auto own_pause_from = limits::node_silent_after / 3;
constexpr size_t isolations_of_flapping = 3;
constexpr auto isolation_remembered_for = std::chrono::minutes(2);
constexpr auto flapping_ends_after = std::chrono::seconds(15);
constexpr auto removed_backoff_max = std::chrono::seconds(10);
}  // namespace

Peers::Peers(io::Host& host, Links& links, Options options)
    : host_(host), links_(links), options_(std::move(options)) {
  for (const auto& [node, address] : options_.addresses) {
    if (node == options_.self) continue;
    peers_[node].address = address;
    peers_[node].away_since = host.clock.now();
  }
}

void Peers::configure(std::map<NodeId, io::Address> addresses,
                      std::map<NodeId, std::string> other_addresses) {
  options_.addresses = std::move(addresses);
  options_.other_addresses = std::move(other_addresses);
  for (auto& [node, peer] : peers_) {
    if (const auto given = options_.addresses.find(node); given != options_.addresses.end())
      peer.address = given->second;
  }
}

void Peers::follow(const map::Map& map, const std::function<bool(NodeId)>& is_member) {
  const auto know = [this](NodeId node, const std::string& text, const std::string& others) {
    const auto address = io::Address::parse(text);
    if (node == options_.self || !address.ok()) return;
    const auto [at, added] = peers_.try_emplace(node);
    if (options_.addresses.count(node) == 0 || !at->second.address) at->second.address = *address;
    at->second.agreed = *address;
    at->second.agreed_others = others;
    at->second.has_lost_address = false;
    if (added) at->second.away_since = host_.clock.now();
    if (added) SP_PROBE(beacon_peer_known_from_map);
  };
  for (const auto& [id, node] : map.nodes) know(id, node.address, node.other_addresses);
  for (const auto& [id, node] : map.removed_nodes) {
    know(id, node.address, "");
    // A dial would reach the node that has its address now, and replace the link to that one.
    const auto has_its_address = [&address = node.address](const auto& present) {
      return present.second.address == address;
    };
    if (peers_.contains(id) && std::ranges::any_of(map.nodes, has_its_address))
      peers_.at(id).has_lost_address = true;
  }
  const raft::Config group = options_.group();
  const uint32_t incarnation = options_.incarnation();
  const bool changed = group != std::exchange(told_, group) ||
                       incarnation != std::exchange(told_incarnation_, incarnation);
  for (auto& [node, peer] : peers_) {
    const bool removed = map.removed_nodes.count(node) != 0 && !is_member(node);
    const bool news = removed && peer.removed_index == 0;
    peer.removed_index = removed ? map.index : 0;
    if ((news || changed) && peer.ready) greet(peer);
  }
}

void Peers::greet(const Peer& peer) {
  wire::BeaconHello hello{options_.log_id, peer.removed_index, {}, options_.incarnation()};
  for (const raft::Member& member : options_.group().members)
    hello.group.ids.push_back(member.log_id);
  links_.send(peer.link,
              {MessageType::beacon_hello, 0, encode(hello, links_.protocol(peer.link)), {}});
}

bool Peers::ready(LinkId id, const wire::Identity& identity) {
  const NodeId node = identity.service.node;
  if (node == options_.self) {
    host_.log.warning("another beacon has the number of this node", {{"node", node}});
    closed(id);  // whom it was dialled as is dialled again
    return false;
  }
  const auto [it, unknown] = peers_.try_emplace(node);
  if (unknown) host_.log.info("a beacon that is not in sp.toml", {{"node", node}});
  // Dialled as another one, whose address this is no more.
  if (const auto dialled = by_link_.find(id); dialled != by_link_.end() && dialled->second != node)
    closed(id);
  Peer& peer = it->second;
  const bool at_home = by_link_.count(id) != 0;
  if (at_home) {
    peer.proved = identity.start_id;
    peer.unanswered.reset();
  } else if (!is_proved(id, node, identity.start_id)) {
    doubt(id, node, identity.start_id);
    return true;
  }
  adopt(id, node, identity.start_id);
  if (at_home) settle(node);
  return true;
}

void Peers::adopt(LinkId id, NodeId node, uint64_t start_id) {
  Peer& peer = peers_.at(node);
  if (peer.link != 0 && peer.link != id) {
    by_link_.erase(peer.link);
    links_.close(peer.link);
  }
  peer.link = id;
  if (std::exchange(peer.start_id, start_id) != start_id) isolations_.clear();  // it had ended
  if (start_id == peer.proved) peer.unanswered.reset();
  peer.ready = true;
  peer.greeted = false;
  peer.heard = peer.pinged = host_.clock.now();
  by_link_[id] = node;
  greet(peer);
}

std::optional<NodeId> Peers::node_of(LinkId id) const {
  const auto it = by_link_.find(id);
  if (it == by_link_.end()) return std::nullopt;
  return it->second;
}

bool Peers::take(NodeId node, const wire::Message& message) {
  Peer& peer = peers_.at(node);
  peer.heard = host_.clock.now();
  switch (message.type) {
    case MessageType::ping:
      links_.send(peer.link, {MessageType::pong, message.request, {}, {}});
      return true;
    case MessageType::pong: return true;
    case MessageType::beacon_hello:
      if (const auto hello =
              wire::decode<wire::BeaconHello>(message.body, links_.protocol(peer.link))) {
        const bool is_believed = !links_.is_confined(node);  // both claims would stop this beacon
        if (is_believed && hello->removed_index != 0) options_.removed(node, hello->removed_index);
        const uint32_t incarnation = options_.incarnation();
        if (is_believed && incarnation != 0 && hello->incarnation > incarnation &&
            !SP_PLANTED_BUG(beacon_outlives_its_cluster))
          options_.outlived(node, hello->incarnation);
        peer.log_id = hello->log_id;
        peer.group = hello->group.ids;
        if (const raft::Config own = options_.group();
            !own.members.empty() && is_of_other_group(node, own))
          host_.log.error(
              "a beacon is of another group: one of the two was made by --bootstrap or 'sp-state "
              "apply' beside the other, and takes no part in it; see sp-beacon(8)",
              {{"node", node}});
        peer.greeted = true;
        peer.backoff = limits::reconnect_backoff_min;
        peer.told = false;
      }
      return true;
    case MessageType::node_refused:
      if (const auto refused = wire::decode<wire::RegisterRefused>(message.body))
        host_.log.error("another beacon does not listen to this one",
                        {{"node", node}, {"why", refused->text}});
      return true;
    default: return false;
  }
}

void Peers::closed(LinkId id, const std::string& why) {
  unproved_.erase(id);
  const auto it = by_link_.find(id);
  if (it == by_link_.end()) return;
  const NodeId node = it->second;
  by_link_.erase(it);
  Peer& peer = peers_.at(node);
  const bool in_use = peer.link == id && peer.ready;
  if (!in_use && !peer.unanswered) peer.unanswered = host_.clock.now();
  if (peer.link != id) return;
  peer.why = why;
  if (!peer.told)
    host_.log.warning("beacon not connected",
                      {{"node", node}, {"address", peer.address ? peer.address->text() : "none"}});
  peer.told = true;
  peer.link = 0;
  if (peer.ready) peer.away_since = host_.clock.now();
  peer.ready = false;
  peer.dial_at = host_.clock.now() + peer.backoff;
  const io::Duration longest = peer.removed_index != 0
                                   ? io::Duration(removed_backoff_max)
                                   : io::Duration(limits::reconnect_backoff_max);
  peer.backoff = std::min<io::Duration>(peer.backoff * 2, longest);
}

void Peers::send(NodeId node, wire::Message message) {
  const auto it = peers_.find(node);
  if (it != peers_.end() && it->second.ready) links_.send(it->second.link, std::move(message));
}

bool Peers::connected(NodeId node) const {
  const auto it = peers_.find(node);
  return it != peers_.end() && it->second.ready;
}

map::NodeMask Peers::hears() const {
  const io::Instant now = host_.clock.now();
  map::NodeMask heard = 0;
  for (const auto& [node, peer] : peers_)
    if (peer.ready && now - peer.heard <= unheard_after) heard |= map::mask_of(node);
  return heard;
}

uint64_t Peers::log_id(NodeId node) const {
  const auto it = peers_.find(node);
  return it != peers_.end() && it->second.greeted ? it->second.log_id : 0;
}

bool Peers::is_of_other_group(NodeId node, const raft::Config& config) const {
  const auto it = peers_.find(node);
  if (it == peers_.end() || it->second.group.empty()) return false;
  return std::none_of(config.members.begin(), config.members.end(),
                      [&](const raft::Member& member) {
                        const auto& known = it->second.group;
                        return std::find(known.begin(), known.end(), member.log_id) != known.end();
                      });
}

uint8_t Peers::protocol(NodeId node) const {
  return connected(node) ? links_.protocol(peers_.at(node).link) : 0;
}

// Several peers have fallen silent together, and nobody is heard although this process runs.
void Peers::note_isolation(io::Instant now) {
  if (now - std::exchange(ticked_, now) >= own_pause_from) awake_since_ = now;
  io::Instant last = wire::long_ago, before_last = wire::long_ago;
  for (const auto& [node, peer] : peers_) {
    if (peer.start_id == 0) continue;
    before_last = std::max(before_last, std::min(last, peer.heard));
    last = std::max(last, peer.heard);
  }
  if (last <= awake_since_ || now - last < limits::node_silent_after ||
      last - before_last > unheard_after || (!isolations_.empty() && isolations_.back() == last))
    return;
  isolations_.push_back(last);
  if (isolations_.size() > isolations_of_flapping) isolations_.pop_front();
}

void Peers::tick() {
  const io::Instant now = host_.clock.now();
  note_isolation(now);
  for (auto& [node, peer] : peers_) {
    if (peer.ready && now - peer.heard > limits::peer_silent_after) {
      const LinkId silent = peer.link;
      links_.close(silent);
      closed(silent, "does not answer");
    }
    if (peer.ready && now - peer.heard > limits::peer_ping_interval &&
        now - peer.pinged > limits::peer_ping_interval) {
      peer.pinged = now;
      links_.send(peer.link, {MessageType::ping, 0, {}, {}});
    }
    if (peer.ready || !options_.is_heard(node) || !options_.is_heard(options_.self))
      peer.missed_since.reset();
    else if (!peer.missed_since)
      peer.missed_since = now;
    if (options_.is_heard(node) || !options_.is_heard(options_.self))
      peer.down_since.reset();
    else if (!peer.down_since)
      peer.down_since = now;
    const bool ours = node > options_.self || now - peer.away_since > dial_back_after;
    if (peer.link == 0 && peer.address && !peer.has_lost_address && ours && now >= peer.dial_at &&
        !is_replaced(peer))
      peer.link = dial(node, peer);
  }
  look_for_moved();
}

// Another node is connected at its agreed address, and a dial would replace the link to that one.
// If this node comes back at another address, it dials us.
bool Peers::is_replaced(const Peer& peer) const {
  return peer.agreed && std::ranges::any_of(peers_, [&peer](const auto& other) {
           return other.second.ready && other.second.agreed == peer.agreed &&
                  other.second.proved == other.second.start_id;
         });
}

LinkId Peers::dial(NodeId node, Peer& peer) {
  // The agreed address is the same for all beacons, whatever their sp.toml says.
  const bool other = peer.agreed && !(peer.unanswered && peer.dialled++ % 2 == 1);
  const auto given = options_.other_addresses.find(node);
  const std::string& others =
      other || given == options_.other_addresses.end() ? peer.agreed_others : given->second;
  const LinkId id = links_.dial(node, other ? *peer.agreed : *peer.address, others);
  by_link_[id] = node;
  return id;
}

std::vector<wire::WayNews> Peers::ways() const {
  std::vector<wire::WayNews> ways;
  const io::Instant now = host_.clock.now();
  const bool flaps = isolations_.size() == isolations_of_flapping &&
                     now - isolations_.front() < isolation_remembered_for &&
                     now - isolations_.back() < flapping_ends_after;
  for (const auto& [node, peer] : peers_) {
    if (flaps) {
      for (uint8_t network = 0; network < limits::networks_max; ++network)
        ways.push_back({node, network, wire::WayState::flaps});
    } else if (peer.ready) {
      std::ranges::copy(links_.ways(peer.link), std::back_inserter(ways));
    } else if (peer.missed_since && now - *peer.missed_since >= all_ways_down_after) {
      const auto for_ms =
          static_cast<uint64_t>((now - *peer.missed_since) / std::chrono::milliseconds(1));
      for (uint8_t network = 0; network < limits::networks_max; ++network)
        ways.push_back({node, network, wire::WayState::down, for_ms});
    }
  }
  return ways;
}

}  // namespace sp::beacon

// Which process is a node, when two say so: see peers.h.
#include <algorithm>
#include <array>

#include "cluster/map/node_addresses.h"
#include "consensus/beacon/peers.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

using wire::MessageType;

namespace {

// Longer than any candidate asks for votes of one term, so that two processes of one node do not
// vote in the same.
constexpr auto moved_after = std::chrono::seconds(5);
static_assert(moved_after > 4 * limits::election_timeout_max);
constexpr auto double_shown_for = std::chrono::seconds(5);

}  // namespace

// As when a firewall lets the node dial, and nobody dial it.
bool Peers::comes_from_node(LinkId id, const Peer& peer) const {
  const std::string ip = links_.peer(id).host;
  return std::ranges::any_of(std::array{peer.address, peer.agreed}, [&](const auto& address) {
    return address && std::ranges::count(map::ips_of(address->host, peer.agreed_others), ip) != 0;
  });
}

// One that was seen beside the process at the address is a copy, and has not moved.
bool Peers::has_moved(LinkId id, NodeId node, uint64_t start_id) const {
  const Peer& peer = peers_.at(node);
  const io::Instant now = host_.clock.now();
  const auto is_long_ago = [now](const std::optional<io::Instant>& since) {
    return since && now - *since >= moved_after;
  };
  // The last process may have been taken as moved, long after the address fell silent.
  const bool is_other = peer.start_id != 0 && peer.start_id != start_id;
  if (is_other && (peer.ready || now - peer.away_since < moved_after)) return false;
  return peer.refused != start_id && is_long_ago(peer.unanswered) && !options_.is_heard(node) &&
         (is_long_ago(peer.down_since) || comes_from_node(id, peer));
}

bool Peers::is_proved(LinkId id, NodeId node, uint64_t start_id) const {
  const Peer& peer = peers_.at(node);
  if (!peer.address || peer.has_lost_address || peer.proved == start_id ||
      SP_PLANTED_BUG(peers_take_any_process))
    return true;
  return has_moved(id, node, start_id) && (!peer.ready || peer.start_id == start_id);
}

void Peers::doubt(LinkId id, NodeId node, uint64_t start_id) {
  Peer& peer = peers_.at(node);
  Unproved& other = unproved_[id] = {node, start_id, std::nullopt, false, host_.clock.now()};
  if (!comes_from_node(id, peer)) {
    peer.stranger_ip = links_.peer(id).host;
    peer.stranger_seen = other.since;
  }
  if (peer.ready && peer.refused == start_id) return refuse(id, other, peer);
  const bool asked = std::any_of(by_link_.begin(), by_link_.end(), [&](const auto& link) {
    return link.second == node && !(peer.ready && link.first == peer.link);
  });
  if (asked) return;
  SP_PROBE(beacon_asks_for_process_at_address);
  const LinkId dialled = dial(node, peer);
  if (peer.link == 0) peer.link = dialled;
}

bool Peers::keep(LinkId id, const wire::Message& message) {
  const auto it = unproved_.find(id);
  if (it == unproved_.end()) return false;
  if (message.type == MessageType::beacon_hello)
    it->second.hello = wire::Message{message.type, message.request, message.body, {}};
  return true;
}

// Somebody has answered at the address: who dialled us is the same process, or is refused. The
// newest connection counts, at both ends.
void Peers::settle(NodeId node) {
  Peer& peer = peers_.at(node);
  LinkId newest = 0;
  for (auto& [id, other] : unproved_) {
    if (other.node != node) continue;
    if (other.start_id == peer.start_id)
      newest = id;
    else if (!other.refused)
      refuse(id, other, peer);
  }
  if (newest == 0) return;
  const std::optional<wire::Message> hello = std::move(unproved_.at(newest).hello);
  std::vector<LinkId> older;
  for (const auto& [id, other] : unproved_)
    if (other.node == node && other.start_id == peer.start_id) older.push_back(id);
  for (const LinkId id : older) {
    unproved_.erase(id);
    if (id != newest || newest < peer.link) links_.close(id);
  }
  if (newest < peer.link) return;
  adopt(newest, node, peer.start_id);
  if (hello) take(node, *hello);
}

void Peers::refuse(LinkId id, Unproved& other, Peer& peer) {
  const std::string home = peer.address->text(), there = links_.peer(id).text();
  const std::string text =
      "node " + std::to_string(other.node) + " answers at " + home + " and at " + there +
      ": the second one is not listened to. Was its host copied from " +
      "the first one? Then stop its services, and give it a number of its own " +
      "in sp.toml, no files of the first one's beacon, and disks formatted again (sp-disk-init)";
  if (peer.refused != other.start_id) {
    SP_PROBE(beacon_refuses_second_process_of_node);
    host_.log.error(text, {});
  }
  other.refused = true;
  peer.refused = other.start_id;
  peer.refused_at = there;
  peer.refused_seen = host_.clock.now();
  links_.send(id, {MessageType::node_refused, 0, encode(wire::RegisterRefused{text}), {}});
}

// Those who wait, where nobody answers at the address of their node any more.
void Peers::look_for_moved() {
  // The other end gives up a connection that says nothing; one that has vanished cannot.
  const io::Instant old = host_.clock.now() - 2 * io::Duration(limits::peer_silent_after);
  std::erase_if(unproved_, [&](const auto& one) {
    if (one.second.since < old) links_.close(one.first);
    return one.second.since < old;
  });
  for (auto it = unproved_.begin(); it != unproved_.end();) {
    const auto [id, other] = *it;
    const Peer& peer = peers_.at(other.node);
    if (peer.ready || !has_moved(id, other.node, other.start_id)) {
      ++it;
      continue;
    }
    if (comes_from_node(id, peer))
      host_.log.warning("a node connects, but does not answer: check its firewall and its load",
                        {{"node", other.node}, {"address", peer.address->text()}});
    else
      host_.log.warning("a node has moved to another address than sp.toml has",
                        {{"node", other.node}, {"address", links_.peer(id).host}});
    unproved_.erase(it);
    adopt(id, other.node, other.start_id);
    if (other.hello) take(other.node, *other.hello);
    it = unproved_.begin();
  }
}

std::vector<wire::Double> Peers::doubles() const {
  std::vector<wire::Double> doubles;
  for (const auto& [node, peer] : peers_) {
    if (peer.refused == 0 || host_.clock.now() - peer.refused_seen > double_shown_for) continue;
    if (doubles.size() >= wire::report_doubles_max / 2) break;
    doubles.push_back({{ServiceKind::beacon, node, 1}, peer.address->text(), peer.refused_at});
  }
  return doubles;
}

}  // namespace sp::beacon

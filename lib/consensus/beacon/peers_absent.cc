// Why there is no quorum, told to people.
#include <fmt/format.h>

#include "consensus/beacon/peers.h"

namespace sp::beacon {

namespace {
constexpr size_t named_max = 6;        // beacons
constexpr size_t why_bytes_max = 200;  // of one, so that all of it fits in a message
// Longer than it needs to dial again.
constexpr auto stranger_named_for = std::chrono::seconds(10);
}  // namespace

std::string Peers::why_absent(const Peer& peer) const {
  const std::string where = peer.address ? " at " + peer.address->text() : "";
  if (!peer.stranger_ip.empty() && host_.clock.now() - peer.stranger_seen < stranger_named_for)
    return fmt::format(
        "{} does not answer, and one at {} has its number: if the node has moved, correct sp.toml "
        "here and restart sp-beacon",
        where, peer.stranger_ip);
  if (peer.why.empty()) return where + " is not connected";
  // The reason may begin with the address.
  const std::string_view why = peer.why;
  const std::string address = peer.address ? peer.address->text() + ": " : "";
  return fmt::format("{}: {}", where, why.substr(why.starts_with(address) ? address.size() : 0));
}

Error Peers::why_nobody_leads() const {
  const raft::Config group = options_.group();
  std::string text;
  size_t lost = 0, absent = 0, logs = 0, named = 0;
  const auto add = [&](NodeId node, const std::string& what) {
    if (named++ < named_max)
      text += fmt::format("{}beacon of node {}{}", text.empty() ? "" : "; ", node,
                          what.substr(0, why_bytes_max));
    else if (named == named_max + 1)
      text += "; and others";
  };
  for (const auto& [node, peer] : peers_) {
    const raft::Member* const member = group.find(node);
    if (!group.members.empty() && (member == nullptr || !member->voter)) continue;
    logs += peer.greeted && !peer.group.empty();
    if (!peer.ready) {
      ++absent;
      add(node, why_absent(peer));
    } else if (member != nullptr && peer.greeted && peer.log_id != member->log_id) {
      ++lost;
      add(node, " has lost its agreement log");
    }
  }
  // This node's own log is new, too.
  if (group.members.empty()) {
    const std::string own = "the agreement log of this node is new, and ";
    if (absent == 0 && logs == 0)
      return {Code::damaged, own + "no beacon has an older one: the agreed state is lost here"};
    return {Code::unreachable,
            own + "it waits for those that have one" + (text.empty() ? "" : ": " + text)};
  }
  const uint32_t voters = group.voter_count();
  if (lost > 0 && voters - lost < voters / 2 + 1)
    return {Code::damaged,
            fmt::format("{} of {} voting beacons have lost their logs, and no majority is left: {}",
                        lost, voters, text)};
  if (text.empty()) return {Code::unreachable, "the beacons are electing one that leads"};
  return {Code::unreachable, text};
}

}  // namespace sp::beacon

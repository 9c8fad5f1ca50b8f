// Peers: the connections to the other beacons, one each. The node with the lower id dials, and
// after a while the other one too: one that has just started may know others by the agreed map
// alone, so not yet. A new connection replaces the old one. Peers are those of sp.toml and those of
// the agreed map; a node that has left the cluster is still talked to, so that it hears of it.
// Pings tell a dead connection from a quiet one. What is sent to a peer that is not connected is
// dropped: Raft and leases repeat themselves.
//
// Which process is a node (peers_identity.cc): the one that answers at the node's address, in
// sp.toml or in the agreed map. A node that was copied, with its log and its promises to Raft, is
// another process at another address, and would vote a second time. So a process that dials us is
// asked for there, once, and nobody listens to it before. Only when nobody has answered at the
// address for a while, and a leader has not heard the node for as long, it may have moved, as when
// sp.toml was changed elsewhere first. A beacon without a leader cannot know that: it may be cut
// off from the original, and would form a second majority with the copy. It takes only a process
// that comes from an IP address of the node. Thread rule: one reactor.
#pragma once
#include <deque>
#include <functional>
#include <map>
#include <optional>

#include "cluster/map/link_rules.h"
#include "cluster/wire/beacon_messages.h"
#include "consensus/beacon/links.h"
#include "consensus/raft/types.h"

namespace sp::beacon {

class Peers {
 public:
  struct Options {
    NodeId self = 0;
    uint64_t log_id = 0;                                                  // told to every peer
    std::function<raft::Config()> group = [] { return raft::Config(); };  // its log ids too
    std::map<NodeId, io::Address> addresses;                              // without our own
    Callback<void(NodeId, uint64_t index)> removed;  // a peer says that in the state of this index
                                                     // our node has left the cluster
    // Of our agreed state; 0: none yet.
    std::function<uint32_t()> incarnation = [] { return 0; };
    // A peer is of a later life of the cluster: our log is of one that was given up.
    Callback<void(NodeId, uint32_t incarnation)> outlived = [](NodeId, uint32_t) {};
    // The leader hears this node, so it is there, whatever we reach.
    std::function<bool(NodeId)> is_heard = [](NodeId) { return false; };
    std::map<NodeId, std::string> other_addresses{};  // as in map::Node
  };
  Peers(io::Host& host, Links& links, Options options);
  // The agreed map, when it has changed, and who is still a member of the agreement group.
  void follow(const map::Map& map, const std::function<bool(NodeId)>& is_member);

  // sp.toml was read again.
  void configure(std::map<NodeId, io::Address> addresses,
                 std::map<NodeId, std::string> other_addresses);

  // From Links. ready: false when this peer is not ours to talk to (the caller closes the link):
  // calls itself by our number.
  // message: the ones that were not for this part.
  bool ready(LinkId id, const wire::Identity& peer);
  std::optional<NodeId> node_of(LinkId id) const;
  // True when the message was one of this part's own (hello, ping, pong).
  bool take(NodeId node, const wire::Message& message);
  // Of a link that is nobody's yet: true when it is kept until that is known, or dropped.
  bool keep(LinkId id, const wire::Message& message);
  void closed(LinkId id, const std::string& why = {});

  void send(NodeId node, wire::Message message);
  bool connected(NodeId node) const;
  map::NodeMask hears() const;         // those whose last ping was answered in time
  uint64_t log_id(NodeId node) const;  // 0: not known
  // Whether its log is that of a group which has none of these members: it, or this group, was
  // begun anew beside the other.
  bool is_of_other_group(NodeId node, const raft::Config& config) const;
  uint8_t protocol(NodeId node) const;  // 0: not connected
  void tick();                          // every 100 ms or so: dials, pings
  // Which voting beacons are missing, and why. Code::damaged: so many have lost their logs that
  // waiting does not help.
  Error why_nobody_leads() const;
  // Nodes that are a process at their address, and another one elsewhere, which is refused.
  std::vector<wire::Double> doubles() const;
  // To the nodes that this one has dialled, and to nodes that are up and cannot be reached. To all
  // nodes if this one loses all of them again and again.
  std::vector<wire::WayNews> ways() const;

 private:
  struct Peer {
    std::optional<io::Address> address;       // of sp.toml, or else of the agreed map
    std::optional<io::Address> agreed;        // of the map, where sp.toml has another one
    std::string agreed_others;                // map::Node::other_addresses
    std::optional<io::Instant> missed_since;  // it is up, and not connected
    LinkId link = 0;                          // connecting or connected
    bool has_lost_address = false;            // it was removed, and another node has that
    bool ready = false;
    bool greeted = false;  // its hello came on this connection
    uint64_t log_id = 0;
    std::vector<uint64_t> group;  // see BeaconHello
    io::Instant heard;
    io::Instant pinged;
    io::Instant dial_at;
    io::Instant away_since;  // not connected
    io::Duration backoff = limits::reconnect_backoff_min;
    bool told = false;                      // logged once per loss
    std::string why;                        // it was lost, or not reached, last
    uint64_t removed_index = 0;             // see BeaconHello
    uint64_t start_id = 0;                  // of the process that is connected, or was last
    uint64_t proved = 0;                    // of the one that answered at the address, last
    std::optional<io::Instant> unanswered;  // since when nobody does there
    std::optional<io::Instant> down_since;  // we follow a leader that does not hear it
    uint32_t dialled = 0;
    std::string stranger_ip;  // from which a process has dialled us in its name, last
    io::Instant stranger_seen;
    uint64_t refused = 0;  // start id of the other process, 0: none was seen
    std::string refused_at;
    io::Instant refused_seen;
  };
  struct Unproved {  // accepted from a process that was not seen at the address of its node
    NodeId node = 0;
    uint64_t start_id = 0;
    std::optional<wire::Message> hello;
    bool refused = false;
    io::Instant since;
  };
  bool is_replaced(const Peer& peer) const;
  LinkId dial(NodeId node, Peer& peer);
  void adopt(LinkId id, NodeId node, uint64_t start_id);
  void note_isolation(io::Instant now);
  std::string why_absent(const Peer& peer) const;
  // peers_identity.cc
  bool is_proved(LinkId id, NodeId node, uint64_t start_id) const;
  bool has_moved(LinkId id, NodeId node, uint64_t start_id) const;
  bool comes_from_node(LinkId id, const Peer& peer) const;
  void doubt(LinkId id, NodeId node, uint64_t start_id);
  void settle(NodeId node);
  void refuse(LinkId id, Unproved& other, Peer& peer);
  void look_for_moved();
  void greet(const Peer& peer);

  io::Host& host_;
  Links& links_;
  Options options_;
  std::map<NodeId, Peer> peers_;
  raft::Config told_;                 // to all that are connected
  uint32_t told_incarnation_ = 0;     // likewise
  std::map<LinkId, NodeId> by_link_;  // that are dialled, or in use
  std::map<LinkId, Unproved> unproved_;
  // When the last few began. They end connections, so these cannot count them.
  std::deque<io::Instant> isolations_;
  io::Instant ticked_ = host_.clock.now(), awake_since_ = ticked_;
};

}  // namespace sp::beacon

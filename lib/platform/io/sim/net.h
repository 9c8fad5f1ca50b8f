// SimNet: the network of a simulated world. Nodes are IP addresses; several hosts (processes) may
// live on one node. Streams keep order and lose nothing while they live, as TCP does: a lost
// segment only comes late, a broken link holds everything back until it heals or the sender gives
// up, and a reset loses what was on its way. Unix sockets are seen within their node only.
// connect() to a node without a live host times out; to a live one where nobody listens it is
// refused.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "platform/io/net.h"
#include "platform/io/sim/core.h"
#include "platform/io/sim/options.h"

namespace sp::io {

// What is wrong with the interface of one node on one network.
struct SimInterfaceFault {
  bool is_mute = false;
  bool is_deaf = false;
  bool has_small_mtu = false;  // a stream hangs at its first packet of more than 1500 bytes
  double loss = 0;             // of a packet: its stream waits for a retransmission
  double garbling = 0;         // of a send
  Duration delay{};
  uint32_t payload_bytes_max = UINT32_MAX;  // like has_small_mtu, for any size
};

class SimNet {
 public:
  SimNet(SimCore& core, const SimNetOptions& options);
  ~SimNet();

  // Faults. Nodes are named by their first IP; links within a node never break.
  void set_link(const std::string& from, const std::string& to, bool up);  // one direction
  // A firewall rule: what connections from one node to this port of the other carry is dropped,
  // both ways. Nobody else notices; flows() and is_up() say nothing of it.
  void set_port(const std::string& from, const std::string& to, uint16_t port, bool open);
  void partition(const std::vector<std::string>&
                     group);  // cuts the group off from everybody else, both directions
  void heal();                // all links up and as fast as ever
  void clog(const std::string& from, const std::string& to,
            Duration duration);  // holds what is sent, then lets it go
  // Holds what the connections that are there now have under way, and send, in this direction; one
  // that is made meanwhile is free, so its messages overtake.
  void hold_connections(const std::string& from, const std::string& to, Duration duration);
  // The same of all that one host sends to other nodes.
  void hold_sends(uint32_t host, Duration duration);
  void give_connections_up(uint32_t host);  // see SimHost
  // This direction takes longer by so much, and by an exponential draw of this mean.
  void set_extra_delay(const std::string& from, const std::string& to, Duration base,
                       Duration mean);
  // Each direction between the two nodes takes so much longer. It is no fault: heal() leaves it.
  void set_distance(const std::string& a, const std::string& b, Duration one_way);
  // One bit changes in each send of this direction with this probability, unseen by TCP.
  void set_garbling(const std::string& from, const std::string& to, double probability);
  void reset_connections(const std::string& a, const std::string& b);  // all between the two nodes
  void set_options(const SimNetOptions& options);
  // Further addresses of a node, such as one that floats: it is taken from the node that had it.
  // Existing connections through it are reset.
  void assign_address(const std::string& node_ip, const std::string& address);
  // Nobody has it: connections through it carry nothing until it is assigned again.
  void release_address(const std::string& address);
  // Whatever processes of this node close is reset, as with SO_LINGER 0: what has not reached the
  // other node is dropped. What has stays there, also for a process that stands still.
  void close_by_reset(const std::string& node_ip);
  // An address of a node on a network. All other addresses are on network 0.
  void add_interface(const std::string& node_ip, uint8_t network, const std::string& address);
  // It lasts until the next call; heal() does not end it. flows() and is_up() say nothing of it.
  // The other faults between two nodes affect all networks.
  void set_interface(const std::string& node_ip, uint8_t network, const SimInterfaceFault& fault);
  // `tap` sees all that is sent between two nodes, with the number of its connection.
  using Tap = std::function<void(uint64_t connection, Bytes sent)>;
  void set_tap(Tap tap);
  size_t connection_count() const;
  bool hampered() const;  // loses, resets or clogs more than the world's options say
  // No fault holds back what is sent from one node to the other.
  bool flows(const std::string& from, const std::string& to) const;
  bool is_up(const std::string& from, const std::string& to) const;  // whatever holds it back
  bool is_open(const std::string& from, const std::string& to, uint16_t port) const;
  bool all_flows() const;  // from any to any

  // For SimWorld.
  void add_host(uint32_t host, const std::string& ip);
  void host_started(uint32_t host);
  // `silent`: as when a machine loses power: nobody is told, peers find out by timeout or when the
  // restarted node answers them.
  void host_killed(uint32_t host, bool silent);
  std::unique_ptr<Net> net_for(uint32_t host);

  struct State;

 private:
  std::unique_ptr<State> state_;
};

}  // namespace sp::io

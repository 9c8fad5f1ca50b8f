// Links: all connections of a beacon, made and accepted, by number. Who the peer is becomes known
// when a link is ready; whether it is another beacon or a service is the affair of the owner.
// Numbers are never reused. At most limits::connections_per_service_max links. Thread rule: one
// reactor; events never run inside a call.
#pragma once
#include <map>
#include <memory>

#include "cluster/wire/networks.h"
#include "platform/base/limits.h"
#include "platform/io/host.h"

namespace sp::beacon {

using LinkId = uint64_t;  // 0 is none

class Links {
 public:
  struct Events {
    Callback<void(LinkId, const wire::Identity&)> ready;
    Callback<void(LinkId, wire::Message)> message;
    Callback<void(LinkId, const Error&)> closed;  // also when a dialled link never came to be
  };
  Links(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self, Events events);

  wire::Networks& networks() { return networks_; }
  Status listen(const io::Address& address, bool has_other_networks = false);
  // The addresses are as in map::Node.
  LinkId dial(NodeId node, const io::Address& address, const std::string& other_addresses);
  std::vector<wire::WayNews> ways(LinkId id) const;  // of one that is ready
  void send(LinkId id, wire::Message message);       // dropped when the link is gone
  void close(LinkId id);                             // without an event
  uint8_t protocol(LinkId id) const;                 // of one that is ready
  io::Address peer(LinkId id) const;  // where the other end is; of one that is connected
  // The other end is on another host than this beacon, by its address.
  bool is_from_elsewhere(LinkId id) const;
  bool is_confined(NodeId node) const;  // map/node_roles.h, by the newest list of trust
  size_t count() const { return links_.size(); }

 private:
  struct Link {
    std::unique_ptr<io::Net::Attempt> attempt;
    std::unique_ptr<wire::Connection> connection;
    io::Address peer;
    bool is_from_elsewhere = false;
  };
  void start(LinkId id, std::unique_ptr<io::Socket> socket, bool accepting);
  void closed(LinkId id, const Error& why);
  bool is_own(const std::string& ip) const;

  io::Host& host_;
  wire::Networks networks_;
  Events events_;
  LinkId last_ = 0;
  std::map<LinkId, Link> links_;
};

}  // namespace sp::beacon

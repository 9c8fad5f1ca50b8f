// Visits: the ties of one client to the members at which it is a guest (map/guest.h). They follow
// the visits in the map of its own cluster. Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "cluster/member/member.h"
#include "platform/base/client_id.h"

namespace sp::client {

// A cluster as this client reaches it: its own, or a member at which it is a guest.
struct Owner {
  const member::View* view = nullptr;
  wire::ClusterKey key;
  wire::Identity self;

  ClientId client() const { return client_of(self.service.node, self.service.instance); }
};

class Visits {
 public:
  struct Tie {
    Owner owner;
    std::unique_ptr<member::Member> member;
    map::Visit visit;
    bool is_current = false;  // its map has shown this process
    bool has_ended = false;
    std::optional<io::Instant> unlisted_since;
    uint32_t commands = 0;  // under way
  };
  struct Events {
    std::function<void(const Owner&, const std::vector<map::Change>&)> map_changed;
    std::function<member::Report(const Owner&)> make_report;
    std::function<void(ClusterId)> dropped;  // its Owner is valid until this returns
  };

  // `home` is how the client registers in its own cluster.
  Visits(io::Host& host, member::Options home, Events events);

  const std::map<ClusterId, Tie>& ties() const { return ties_; }
  // Begins the ties that this map of the own cluster lists.
  void follow(const map::Map& home);
  // Ends the ties that it lists no more. A tie that is `in_use` only gets `has_ended`.
  void drop_ended(const map::Map& home, const std::set<ClusterId>& in_use);

  void command(ClusterId owner, const map::Command& command,
               std::function<void(const Result<uint64_t>&)> done);

 private:
  void start(member::Options options, const map::Visit& visit);

  io::Host& host_;
  const member::Options home_;
  const ClientId self_;
  const Events events_;
  std::set<ClusterId> complained_;
  std::map<ClusterId, Tie> ties_;
};

}  // namespace sp::client

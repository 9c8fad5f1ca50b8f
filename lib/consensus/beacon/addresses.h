// Addresses: what the beacon's sp.toml says about the addresses of the nodes, and what the beacon
// reports about the networks.
//
// A node's own file decides its addresses. The beacon listens there, and reports them to the
// leader, which puts them into the map. All other services take them from the map. Thread rule: one
// reactor. The Links outlive it.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "consensus/beacon/beacon.h"
#include "consensus/beacon/peers.h"

namespace sp::beacon {

class Addresses {
 public:
  // Code::invalid if a beacon with this identity cannot run with these nodes.
  static Status check(const std::vector<map::Node>& nodes, ServiceId self);
  Addresses(io::Host& host, Links& links, const Options& options);

  const std::vector<map::Node>& nodes() const { return nodes_; }
  std::map<NodeId, io::Address> first() const;
  std::map<NodeId, std::string> others() const;

  Status listen(const map::Map& map);
  // Returns whether it has read the file again.
  bool follow(const map::Map& map);
  // None if the leader has heard them lately.
  std::optional<wire::NetworkNews> news(const Peers& peers, uint64_t term);

 private:
  const map::Node& own() const;
  Status reload();
  void keep_earlier_addresses(const map::Map& map);
  std::string conflict_with(const map::Map& map) const;
  void log_changes(const std::vector<wire::WayNews>& ways);

  io::Host& host_;
  Links& links_;
  const NodeId self_;
  const std::function<Result<std::vector<map::Node>>()> read_nodes_;
  std::vector<map::Node> nodes_;
  uint32_t reloads_ = 0;
  bool knows_earlier_addresses_ = false;
  std::string trouble_;
  std::string conflict_;
  io::Instant conflict_since_;
  io::Instant tell_at_{INT64_MIN};
  uint64_t told_term_ = 0;
  std::map<std::pair<NodeId, uint8_t>, wire::WayState> logged_;  // by peer and network
};

}  // namespace sp::beacon

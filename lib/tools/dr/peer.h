// Peer: the other site of a plan, during one session. A command reaches it through module station;
// a test puts another way in its place. Each call blocks. Thread rule: the command's.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "backup/sites/dr_obstacles.h"
#include "backup/sites/run.h"
#include "tools/vcctl/cluster.h"

namespace sp::dr {

class Peer {
 public:
  virtual ~Peer() = default;
  virtual Status talk_of_terms() = 0;
  virtual Result<sites::Objections> ask_obstacles(
      const std::string& plan, const std::vector<const care::Entity*>& machines) = 0;
  virtual sites::Report send(sites::RunOptions options) = 0;
  virtual Result<std::vector<care::Row>> list(const sites::Listing& listing) = 0;
};

// Code::unreachable: the site does not answer.
using DialPeer =
    std::function<Result<std::unique_ptr<Peer>>(vcctl::Cluster& cluster, const std::string& site)>;
Result<std::unique_ptr<Peer>> dial_by_station(vcctl::Cluster& cluster, const std::string& site);

}  // namespace sp::dr

// Copies: hosts that are copied while they run, as when somebody clones a virtual machine: a client
// with the number of another one, and a beacon with its log. Each has an address of its own, and
// ends after a while, or with the one that it is a copy of: who comes instead of that one is its
// successor.
//
// Checks that the two never work on a volume side by side; what a second beacon could break the
// checks of agreement see. Thread rule: the world's.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"

namespace sp::sim {

class Copies {
 public:
  explicit Copies(Cluster& cluster);
  ~Copies();

  void copy_client(size_t position, io::Duration life);
  void copy_beacon(NodeId node, io::Duration life);
  void end();  // all of them
  // To be called often: what is wrong, or nothing.
  std::string check();

 private:
  struct Client;
  struct Beacon;
  std::string address();  // another one each time

  Cluster& cluster_;
  std::vector<std::shared_ptr<Client>> clients_;
  std::vector<std::unique_ptr<Beacon>> beacons_;
  uint32_t count_ = 0;
};

}  // namespace sp::sim

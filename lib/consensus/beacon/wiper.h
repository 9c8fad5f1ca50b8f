// Wiper: once all secrets of hosts are sealed (map/sealing.h), it has this beacon's files wiped of
// the secrets in clear, and then tells the cluster. Thread rule: one reactor.
#pragma once
#include <optional>

#include "consensus/beacon/consensus.h"
#include "consensus/beacon/proposals.h"

namespace sp::beacon {

class Wiper {
 public:
  Wiper(io::Host& host, NodeId self, Proposals& proposals)
      : host_(host), self_(self), proposals_(proposals) {}
  void tick(Consensus& consensus);

 private:
  void ended(const Status& status);

  io::Host& host_;
  NodeId self_;
  Proposals& proposals_;
  std::optional<uint32_t> wiped_round_;
  io::Instant next_{INT64_MIN};
  bool is_busy_ = false;
};

}  // namespace sp::beacon

// Ticket: admits one computer as one node or host (sp-node-keys(7)). It holds a temporary node key,
// of which the cluster knows only the public half, and the list of the nodes that the host may
// trust. The node's beacon, or the host's sp-block, replaces the key at once, so a ticket works
// only once. Pure.
#pragma once
#include <string>

#include "cluster/wire/key_store.h"

namespace sp::cli {

struct Ticket {
  NodeId node = 0;
  int64_t until_s = 0;  // since 1970
  crypto::Key seed{};
  wire::TrustList trust;
  std::string name{};  // only of a host that is no node

  std::string text() const;
  static Result<Ticket> parse(const std::string& text);
};

// Replaces the node's keys. It never replaces keys that are newer than the ticket.
Status redeem(const Ticket& ticket, wire::KeyStore& store, int64_t now_s);

}  // namespace sp::cli

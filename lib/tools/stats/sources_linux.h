// The computers whose sp-stat is scraped: the nodes of sp.toml, and the hosts that are no nodes.
//
// The sp-stat of the active management node lists the hosts with their public keys, so finding them
// needs no token. A host counts only if it proves its key by TLS.
// Thread rule: any thread. The functions block.
#pragma once
#include <functional>

#include "tools/cli/api_access.h"
#include "tools/stats/exposition.h"

namespace sp::stats {

struct Source {
  NodeId id = 0;
  std::string name;
  io::Address address;
  std::shared_ptr<api::Transport> transport;
  bool is_up = true;         // of a host, as the cluster sees it
  std::string text() const;  // "host 3007 (hv1)"
};

// `own`: as for cli::own_node.
std::vector<Source> node_sources(const cli::Config& config, NodeId own);
// The hosts that have ever run. Code::unreachable: no node tells the state of the cluster.
Result<std::vector<Source>> host_sources(const cli::Config& config, NodeId own);

// Asks many at a time, and none for longer than its two time limits together. `take` runs on this
// thread, in the order of the sources, and ends the round by returning false.
void ask_sources(const std::vector<Source>& sources, const api::HttpQuestion& question,
                 const std::function<bool(const Source&, const api::HttpAnswer&)>& take);
api::HttpQuestion local_metrics_question(std::chrono::seconds patience);
// Of the answer to that question. It fails if another computer has answered.
Result<std::vector<Sample>> samples_of(const cli::Config& config, const Source& source,
                                       const api::HttpAnswer& answer);

// The addresses of this computer from which its routes lead to the nodes.
std::vector<io::Address> addresses_towards_nodes(const cli::Config& config, uint16_t port);

}  // namespace sp::stats

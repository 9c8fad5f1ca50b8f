// The verbs of sp-node about networks: networks, drain-network and reload.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct NetworkValues {
  std::string node, network;
  bool end = false;
};

// `remote` and `values` outlive the options.
void add_network_verbs(Options& options, Remote& remote, NetworkValues& values);

}  // namespace sp::cli

// What sp-stat and sp-top do. Each prints its answer; an Error is the command's to print.
#pragma once
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "tools/cli/daemon.h"
#include "tools/cli/remote.h"
#include "tools/stats/top.h"

namespace sp::stats {

// verbs_stat.cc
// `listen`: none: at the node's address and stat_port.
Result<std::shared_ptr<void>> start_service(cli::Daemon& daemon, cli::Remote& remote,
                                            std::optional<io::Address> listen,
                                            std::chrono::milliseconds refresh);
Status print(cli::Remote& remote, Parts parts);
Status print_targets(const cli::Config& config);
Status print_host_targets(cli::Remote& remote);

// verbs_top_linux.cc
struct TopOptions {
  NodeId node = 0;  // of --node
  TopChoice choice;
  std::chrono::milliseconds interval{1000};
  std::optional<uint64_t> count;  // of tables; none: until a signal
  bool batch = false;
  std::optional<int64_t> at_ms;  // since 1970: one table of the interval that has ended then
  cli::OutputOptions output;
};
// Code::unreachable: no node has answered for the last table.
Status show_top(const cli::Config& config, TopOptions options);

}  // namespace sp::stats

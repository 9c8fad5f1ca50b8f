// sp-stat: the metrics of this node, and on the active management node those of the cluster.
//   sp-stat [--listen ADDRESS:PORT] [--refresh DURATION] | print [--parts LIST] | targets | hosts
// Exit codes: 0 ended by a signal, or printed; others: sp(7).
#include "tools/cli/exit_code.h"
#include "tools/stats/verbs.h"

using namespace sp;

namespace {

struct Values {
  std::string listen, parts;
  std::optional<io::Address> address;
  std::chrono::milliseconds refresh = std::chrono::minutes(1);
};

Status check_values(Values& v) {
  if (v.refresh < std::chrono::seconds(1) || v.refresh > std::chrono::hours(1))
    return Error(Code::invalid, "--refresh: 1s to 1h");
  if (v.listen.empty()) return {};
  const auto address = io::Address::parse(v.listen);
  if (!address.ok() || address->port == 0)
    return Error(Code::invalid, "--listen: write IP:PORT or [IPV6]:PORT");
  v.address = *address;
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-stat", "Serve the metrics of this node over HTTP, for a scraper.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  const auto outcome = [&](const Status& s) { return s.ok() ? 0 : remote.failed(s.error()); };
  options.text("--listen", "ADDRESS", v.listen,
               "Listen at this IP:PORT (default: the node's address and stat_port).");
  options.duration("--refresh", v.refresh,
                   "Interval for reading the parts space and care, 1s to 1h (default 1m).");
  options.verb_optional().check([&] { return check_values(v); }).run([&] {
    const auto service = cli::DaemonOptions().on_node(remote.cluster_options());
    return cli::run_daemon("sp-stat", service, [&](cli::Daemon& daemon) {
      return stats::start_service(daemon, remote, v.address, v.refresh);
    });
  });
  options.verb("print", "Print the metrics once. This works without the sp-stat service.")
      .text("--parts", "LIST", v.parts,
            "Print only these parts, separated by commas: local, cluster, space, care (default: "
            "all).")
      .check([&] { return cli::checked(stats::Parts::parse(v.parts)); })
      .run([&] { return outcome(stats::print(remote, *stats::Parts::parse(v.parts))); });
  options
      .verb("targets", "Print the metrics addresses of all nodes, as JSON for a scraper's file_sd.")
      .run([&] {
        const auto config = remote.config();
        return outcome(config.ok() ? stats::print_targets(*config) : config.error());
      });
  options.verb("hosts", "Like targets, for the hosts that are no nodes.").run([&] {
    return outcome(stats::print_host_targets(remote));
  });
  return options.execute(argc, argv);
}

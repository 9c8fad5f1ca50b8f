// sp-api-proxy: plain HTTP on loopback for drivers, TLS to the active management service.
//   sp-api-proxy [--listen ADDRESS] [--state FILE] [--config PATH]
// Exit codes: 0 ended by a signal; others: sp(7).
#include "tools/https/proxy.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-api-proxy",
                       "Accept API requests in plain HTTP on loopback, and pass them on by TLS.");
  cli::ClusterOptions cluster;
  cluster.add(options);
  std::string listen = "127.0.0.1:81", state;
  options.text("--listen", "ADDRESS", listen,
               "Listen at this loopback IP:PORT (default 127.0.0.1:81).");
  options.text("--state", "FILE", state, "Keep the newest trust list of the cluster in this file.");
  options.check([&]() -> Status {
    const auto address = io::Address::parse(listen);
    if (address.ok() && address->port != 0 &&
        (address->host.starts_with("127.") || address->host == "::1"))
      return {};
    return Error(Code::invalid,
                 "--listen: write 127.0.0.1:PORT or [::1]:PORT. On other addresses, tokens would "
                 "cross the network in clear text");
  });
  options.run([&] {
    const auto service = cli::DaemonOptions().on_node(cluster);
    return cli::run_daemon("sp-api-proxy", service, [&](cli::Daemon& daemon) {
      return https::start_proxy(daemon, cluster, *io::Address::parse(listen), state);
    });
  });
  return options.execute(argc, argv);
}

// sp-cert: the certificates of the API and the metrics, and what other hosts need to trust them.
//   sp-cert list | trust | authorities [--metrics] | scraper DIRECTORY
// Exit codes: sp(7).
#include "tools/cli/exit_code.h"
#include "tools/https/cert_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options(
      "sp-cert",
      "Show the TLS certificates of the cluster, and export what clients need to trust them.");
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  bool metrics = false;
  std::string directory;
  cluster.add(options);
  const auto run = [&](const auto& verb, const auto&... arguments) {
    const auto config = cluster.load();
    const auto node = static_cast<NodeId>(cluster.node.value_or(0));
    const Status done = config.ok() ? verb(*config, node, arguments...) : config.error();
    return done.ok() ? int{cli::exit_done} : cli::fail("sp-cert", done.error());
  };
  cli::Options& list = options.verb("list", "List the certificate of each management service.");
  output.add(list);
  list.run([&] { return run(https::list_certificates, output); });
  options.verb("trust", "Print the trust list, for the sp programs of a host that is no node.")
      .run([&] { return run(https::print_trust); });
  options.verb("authorities", "Print the CA certificates of the API, for curl and other programs.")
      .flag("--metrics", metrics, "Print those of sp-stat instead.")
      .run([&] { return run(https::print_authorities, metrics); });
  options.verb("scraper", "Write the certificates with which a scraper on this node reads metrics.")
      .argument("DIRECTORY", directory, "A directory for these files only.")
      .check(
          [&] { return directory.empty() ? Error(Code::invalid, "DIRECTORY is empty") : Status(); })
      .run([&] { return run(https::write_scraper_files, directory); });
  return options.execute(argc, argv);
}

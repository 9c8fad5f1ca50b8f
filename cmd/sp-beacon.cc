// sp-beacon: the service that keeps the cluster together: it votes, holds the agreed state, watches
// this node's services and the other beacons, and hands out map and leases. One runs on every node.
//   sp-beacon [--node N] [--config PATH] [--bootstrap | --accept-hardware]
// Exit codes: 0 ended by a signal; 5 --bootstrap where there is a cluster already; others: sp(7).
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>

#include "audit/command_recorder.h"
#include "audit/file_store_linux.h"
#include "cluster/map/node_addresses.h"
#include "consensus/beacon/beacon.h"
#include "platform/os/os_linux.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/interfaces.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/node_watch.h"
#include "tools/cli/own_hardware.h"
#include "tools/cli/own_host.h"
#include "tools/cli/sandbox.h"

using namespace sp;

namespace {

map::Node row_of(const cli::NodeConfig& node) {
  map::Node row;
  row.id = node.id;
  row.name = node.name;
  row.fault_set = node.fault_set;
  row.room = node.room;
  row.voting = node.voting;
  row.address = io::Address{node.address, node.beacon_port}.text();
  row.other_addresses = map::other_addresses_text(node.other_addresses);
  return row;
}

std::vector<map::Node> rows_of(const cli::Config& config) {
  std::vector<map::Node> rows;
  for (const auto& [id, node] : config.nodes) rows.push_back(row_of(node));
  return rows;
}

// `present` is the configuration that the node runs with. It becomes the new one.
Result<std::vector<map::Node>> read_again(const std::string& path, cli::NodeConfig& present) {
  SP_TRY(const cli::Config config, cli::load_config(path));
  SP_TRY(const cli::NodeConfig node, cli::own_node(config, present.id));
  SP_TRY(const auto interfaces, cli::host_interfaces());
  SP_CHECK(cli::check_address_change(present, node, interfaces));
  if (!node.other_addresses.empty()) SP_CHECK(cli::check_subnets(node, interfaces));
  SP_CHECK(cli::check_order(config, node, interfaces, 0));
  present = node;
  return rows_of(config);
}

bool is_sticky(const std::string& directory) {
  struct stat status {};
  return stat(directory.c_str(), &status) == 0 && (status.st_mode & S_ISVTX) != 0;
}

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                    bool bootstrap) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  SP_CHECK(cli::check_is_node(node.id));
  if (!node.other_addresses.empty()) {
    SP_TRY(const auto interfaces, cli::host_interfaces());
    SP_CHECK(cli::check_subnets(node, interfaces));
    // A mistake in the entry of another node must not keep this one from starting.
    SP_CHECK(cli::check_order(config, node, interfaces, (config.nodes.size() - 1) / 2));
  }
  cli::name_hidden_paths(daemon.host().log, "sp-beacon", {node.state_dir});
  SP_CHECK(cli::check_own_hardware(node.state_dir));
  beacon::Options options;
  SP_TRY(options.key, cli::load_credentials(config, node));
  options.self.cluster = config.cluster_id;
  options.self.service = {ServiceKind::beacon, node.id, 1};
  options.self.start_id = daemon.host().random.number();
  options.cluster_name = config.cluster_name;
  options.nodes = rows_of(config);
  options.reload = [path = config.path, present = node]() mutable {
    return read_again(path, present);
  };
  options.run_blocking = [jobs = std::make_shared<os::BlockingJobs>(daemon.real())](
                             std::function<Status()> work, Callback<void(Status)> done) {
    jobs->run(std::move(work), std::move(done));
  };
  const char* const number = std::getenv("SP_NODE");
  const bool is_numbered = cluster.node || (number != nullptr && *number != '\0');
  options.add_news_of_host = cli::watch_node(daemon.real(), {config, node, is_numbered});
  options.log_path = node.state_dir + "/beacon.log";
  options.snapshot_path = node.state_dir + "/beacon.snapshot";
  options.state_path = node.state_dir + "/state.db";
  // It has all names and tags. SQLite gives its other files the mode of the first one.
  umask(S_IRWXG | S_IRWXO);
  for (const char* ending : {"", "-wal", "-shm"}) {
    const std::string path = options.state_path + ending;
    (void)chmod(path.c_str(), S_IRUSR | S_IWUSR);
    // In a sticky directory, fs.protected_regular keeps even root from the files of the unit's
    // user.
    if (geteuid() == 0 && is_sticky(node.state_dir)) (void)!lchown(path.c_str(), 0, 0);
  }
  options.bootstrap = bootstrap;
  const audit::StoreOptions log{audit::directory_in(node.state_dir), options.self.service,
                                config.audit_bytes};
  options.witness = std::make_shared<audit::CommandRecorder>(
      daemon.host(), audit::open_store(daemon.real(), log), node.id, node.voting || node.mgmt);
  SP_TRY(auto service,
         beacon::Beacon::start(daemon.host(), std::move(options),
                               [&daemon](const Error& why) { daemon.finish(Status(why)); }));
  if (const Status kept = is_numbered ? Status() : cli::remember_node(config, node); !kept.ok())
    daemon.host().log.warning("this node would not start under another host name",
                              {{"why", kept.error().message()}});
  daemon.show(config.cluster_id, {ServiceKind::beacon, node.id, 1},
              [raw = service.get(), self = node.id](meter::Snapshot& snapshot) {
                const beacon::View view = raw->view();
                snapshot.service.has_quorum = view.leader == self ? view.leads : view.leader != 0;
              });
  daemon.ready("node " + std::to_string(node.id) + " of cluster " + config.cluster_name);
  return std::shared_ptr<void>(std::move(service));
}

Status accept_hardware(const cli::ClusterOptions& cluster) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  SP_CHECK(cli::accept_own_hardware(node.state_dir));
  fmt::print("node {} belongs to this computer; its beacon can start\n", node.id);
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-beacon",
                       "Run this node's beacon, which keeps the cluster state and grants leases.");
  cli::ClusterOptions cluster;
  cli::DaemonOptions service;
  bool bootstrap = false, accepts_hardware = false;
  cluster.add(options);
  service.add(options);
  options.flag("--bootstrap", bootstrap,
               "Create a new cluster with this node as first voter. Use it once, on one node.");
  options.flag("--accept-hardware", accepts_hardware,
               "Bind this node to this computer, after a change of hardware, and exit.");
  options.check([&] {
    return bootstrap && accepts_hardware
               ? Status(Error(Code::invalid, "--accept-hardware excludes --bootstrap"))
               : Status();
  });
  options.run([&]() -> int {
    if (accepts_hardware) {
      const Status accepted = accept_hardware(cluster);
      return accepted.ok() ? cli::exit_done : cli::fail("sp-beacon", accepted.error());
    }
    return cli::run_daemon("sp-beacon", service.on_node(cluster),
                           [&](cli::Daemon& daemon) { return start(daemon, cluster, bootstrap); });
  });
  return options.execute(argc, argv);
}

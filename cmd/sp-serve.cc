// sp-serve: a server service. It holds disks, leads some disk sets, keeps copies of others, and
// answers clients.
//   sp-serve [--instance K] [--node N] [--config PATH]
// Exit codes: 0 ended by a signal; others: sp(7).
#include "cluster/member/member.h"
#include "health/sheet_file_linux.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/pinning.h"
#include "platform/os/machine_linux.h"
#include "storage/nvme/server_disks_linux.h"
#include "storage/server/server.h"
#include "tools/cli/daemon.h"
#include "tools/cli/disk_secret_watch.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/sandbox.h"
#ifdef SP_TCMALLOC
#include "platform/os/huge_heap_linux.h"
#endif

using namespace sp;

namespace {

// The two halves that know each other: the server, and its tie to the cluster.
struct Service {
  std::unique_ptr<cli::DiskSecretWatch> secret;
  std::unique_ptr<nvme::ServerDisks> disks;
  std::unique_ptr<health::Reporter> drives;
  std::unique_ptr<member::Member> member;
  std::unique_ptr<server::Server> server;
};

// Before the reactor exists, so that its memory is local to that CPU as well.
Status take_cpu(const cli::ClusterOptions& cluster, uint64_t instance,
                cli::DaemonOptions& service) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  const auto found = node.servers.find(static_cast<uint8_t>(instance));
  // start() says that there is no such server.
  const cli::ServerConfig own = found == node.servers.end() ? cli::ServerConfig() : found->second;
  if (service.spin == io::spin_automatic) service.spin = own.spin;
  if (!own.cpu) return {};
  Status pinned = io::pin_to_cpu(*own.cpu);
  if (pinned.ok()) return {};
  return std::move(pinned).error().with(config.path + ": node." + std::to_string(node.id) +
                                        ".server." + std::to_string(instance) + ".cpu");
}

// A secret that was read once stays, so a disk can be opened again while a key service is down.
std::unique_ptr<cli::DiskSecretWatch> watch_secret(cli::Daemon& daemon, const cli::Config& config,
                                                   const cli::NodeConfig& node,
                                                   server::ServerOptions& options) {
  const auto keys = std::make_shared<disk::Keyring>();
  keys->journals.paths = node.journals;
  options.disk_keys = keys;
  return std::make_unique<cli::DiskSecretWatch>(
      daemon.real(), config, node, [keys](const auto& secrets) {
        if (secrets.ok()) keys->secrets = *secrets;
        keys->problem = secrets.ok() ? "" : secrets.error().message();
      });
}

void open_disks_by(nvme::ServerDisks& disks, server::ServerOptions& options) {
  options.open_disk = [&disks, keys = options.disk_keys](
                          io::Host&, const std::string& path, const store::Options& store,
                          const std::function<void(Result<server::OpenedDisk>)>& done) {
    disks.prepare(path, [path, store, done, keys](io::Host& host) {
      server::open_formatted_disk(host, path, store, done, *keys);
    });
  };
  options.describe_disk = [&disks](const std::string& path, map::Disk& row) {
    disk::Hardware hardware = disks.hardware_of(path);
    row.model = std::move(hardware.model);
    row.serial = std::move(hardware.serial);
    row.solid_state = !hardware.rotational;
  };
}

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                    uint64_t instance) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  const auto found = node.servers.find(static_cast<uint8_t>(instance));
  if (found == node.servers.end())
    return Error(Code::not_found, "node " + std::to_string(node.id) + " has no server " +
                                      std::to_string(instance) + " in " + config.path);

  cli::name_hidden_paths(daemon.host().log, "sp-serve@", found->second.disks);
  if (const auto arena = daemon.real().use_arena(); !arena.ok())
    daemon.host().log.warning("buffers come from the heap", {{"why", arena.error().message()}});
  server::ServerOptions options;
  SP_TRY(options.key, cli::load_credentials(config, node));
  options.self.cluster = config.cluster_id;
  options.self.service = {ServiceKind::server, node.id, static_cast<uint8_t>(instance)};
  options.self.start_id = daemon.host().random.number();
  options.listen = {node.address, found->second.port};
  options.has_other_networks = !node.other_addresses.empty();
  options.disk_paths = found->second.disks;
  options.store.table_bytes_max = found->second.table_memory;
  options.store.sums_bytes_per_tib = found->second.sums_memory;
  options.tuning.clock_can_stop = os::may_be_virtual_machine();
  options.tuning.packs = found->second.packing;
  options.tuning.scrub_period = found->second.scrub_period;

  member::Options membership;
  membership.key = options.key;
  membership.self = options.self;
  membership.with_buckets = true;  // for the copies of the state on its disks
  membership.beacons = cli::addresses_of(node, node.beacon_port);
  membership.registration.id = options.self.service;
  membership.registration.address = options.listen.text();
  membership.registration.start_id = options.self.start_id;
  membership.registration.version = SP_VERSION;
  membership.registration.started_ms = daemon.host().clock.wall_ms();

  auto service = std::make_shared<Service>();
  service->secret = watch_secret(daemon, config, node, options);
  service->drives =
      std::make_unique<health::Reporter>(health::sheet_path(config.cluster_id, node.id));
  member::Member::Events events;
  events.map_changed = [raw = service.get()](const std::vector<map::Change>& changes) {
    if (raw->server) raw->server->map_changed(changes);
  };
  events.make_report = [&daemon, raw = service.get()] {
    if (!raw->server) return member::Report();
    member::Report report = raw->server->make_report();
    raw->drives->add_to(report, raw->member->map());
    report.news.reactor.why_epoll = daemon.real().why_epoll();
    return report;
  };
  service->member = member::Member::start(daemon.host(), std::move(membership), std::move(events));
  service->disks = std::make_unique<nvme::ServerDisks>(daemon.real());
  open_disks_by(*service->disks, options);
  SP_TRY(service->server,
         server::Server::start(daemon.host(), std::move(options), *service->member));
  daemon.on_stop = [&daemon, raw = service.get()] {
    raw->server->save_indexes([&daemon](Status status) { daemon.finish(std::move(status)); });
  };
  daemon.show(config.cluster_id, {ServiceKind::server, node.id, found->first},
              service->server.get());
  daemon.ready("server " + std::to_string(instance) + " of node " + std::to_string(node.id));
  return std::shared_ptr<void>(std::move(service));
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-serve",
                       "Run a storage server, which keeps copies of volumes on its disks.");
  cli::ClusterOptions cluster;
  cli::DaemonOptions service;
  std::optional<uint64_t> instance;
  cluster.add(options);
  service.add(options);
  options.number("--instance", 1, 12, instance,
                 "Number of the server to run, as in sp.toml, 1 to 12 (default 1).");
  options.run([&] {
    if (const Status taken = take_cpu(cluster, instance.value_or(1), service); !taken.ok())
      return cli::fail("sp-serve", taken.error());
#ifdef SP_TCMALLOC
    os::put_heap_on_huge_pages();
#endif
    return cli::run_daemon("sp-serve", service.on_node(cluster), [&](cli::Daemon& daemon) {
      return start(daemon, cluster, instance.value_or(1));
    });
  });
  return options.execute(argc, argv);
}

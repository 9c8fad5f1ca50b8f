// sp-block: follows the attachments of this host and keeps /dev/storpool/* true.
//   sp-block [--node N] [--config PATH] [--way ublk|nbd|fuse] [--pod FOLDER] | --release
// Exit codes: 0 ended by a signal (the devices stay for a successor), or released; 5 no way to make
// block devices works here, or another sp-block has them; others: sp(7).
#include <cstdlib>

#include "access/attach/block_service_linux.h"
#include "access/attach/fd_store_linux.h"
#include "access/attach/pod_linux.h"
#include "api/fields.h"
#include "platform/base/units.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/identity.h"
#include "tools/cli/state_dir.h"

using namespace sp;

namespace {

struct Running {
  os::Fd lock, sockets_lock;
  std::unique_ptr<attach::AttachManager> released;  // by --release, else:
  std::shared_ptr<attach::BlockService> service;
};

Result<std::optional<attach::Way>> wanted_way(const std::string& text) {
  if (text.empty()) return std::optional<attach::Way>();
  SP_TRY(const attach::Way way, attach::parse_way(text));
  return std::optional(way);
}

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string run_folder_of(const cli::NodeConfig& node) { return node.state_dir + "/block"; }

Result<int> serve_in_pod(const cli::ClusterOptions& cluster, const std::string& folder,
                         const std::function<int(const attach::PodRun*)>& serve) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  return attach::run_in_pod(folder, run_folder_of(node),
                            [&serve](const attach::PodRun& run) { return serve(&run); });
}

// `pod`: null outside of a pod.
Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                    const std::string& way_text, bool release,
                                    const attach::PodRun* pod) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, cluster.own(config));
  SP_TRY(const auto way, wanted_way(way_text.empty() ? node.block_way : way_text));
  attach::BlockServiceOptions options;
  attach::DriverOptions& driver_options = options.drivers;
  SP_CHECK(cli::create_state_dir(node.state_dir));
  driver_options.run_folder = run_folder_of(node);
  driver_options.is_in_pod = pod != nullptr;
  // At a shutdown, both systemd and the parent send a signal.
  daemon.ends_at_second_signal = pod == nullptr;
  // The folder tells an administrator, and scripts, whose holder it is.
  driver_options.holder_command = {"/proc/self/exe", "--holder", driver_options.run_folder};
  // Only a systemd that sets FDSTORE (254 and later) keeps descriptors while the service is
  // stopped.
  if (!environment("FDSTORE").empty()) driver_options.notify_socket = environment("NOTIFY_SOCKET");
  driver_options.passed_names = environment("LISTEN_FDNAMES");
  auto running = std::make_shared<Running>();
  SP_TRY(running->lock, os::lock_folder(driver_options.run_folder, std::chrono::seconds(5)));
  options.way = node.block_devices ? way : attach::Way::vhost;
  options.threads = node.block_threads;
  options.cpus = node.block_cpus;
  if (node.block_poll != io::spin_automatic) options.poll = node.block_poll;
  options.id_text = api::global_id;
  options.writes = {node.wait_for_room, node.shortcuts};
  options.folders = {.name_folder = node.block_dir,
                     .id_folder = node.block_dir + "-byid",
                     .generation_folder = driver_options.run_folder + "/generation"};
  SP_TRY(running->sockets_lock,
         options.use_sockets(daemon.host().log, node.vhost_dir, node.vhost_group));
  if (release) {
    if (driver_options.sockets) driver_options.sockets->has_successor = false;
    SP_TRY(auto drivers, attach::make_drivers(daemon.real(), driver_options, options.way));
    running->released =
        std::make_unique<attach::AttachManager>(daemon.host(), std::move(drivers), options.folders);
    running->released->take_down_left_behind(true, [&daemon](Status s) { daemon.finish(s); });
    return std::shared_ptr<void>(std::move(running));
  }
  SP_TRY(member::Options membership,
         cli::member_options(daemon.host(), config, node, ServiceKind::client, 1, {}));
  if (map::is_host(node.id))
    membership.run_blocking = [jobs = std::make_shared<os::BlockingJobs>(daemon.real())](
                                  std::function<Status()> work, Callback<void(Status)> done) {
      jobs->run(std::move(work), std::move(done));
    };
  const auto ready = [&daemon, pod](const std::string& status,
                                    attach::BlockService::Progress progress) {
    daemon.ready(status);
    if (pod != nullptr) pod->note(daemon.host().log, progress);
  };
  SP_TRY(running->service,
         attach::BlockService::start(daemon.real(), std::move(membership), options, ready));
  daemon.show(config.cluster_id, {ServiceKind::client, node.id, 1}, running->service.get());
  daemon.on_stop = [&daemon, service = running->service.get()] {
    service->stop([&daemon](Status s) { daemon.finish(std::move(s)); });
  };
  return std::shared_ptr<void>(std::move(running));
}

// start() reports what is wrong with sp.toml.
bool forbids_polling(const cli::ClusterOptions& cluster) {
  const auto config = cluster.load();
  if (!config.ok()) return false;
  const auto node = cluster.own(*config);
  return node.ok() && node->block_poll.count() == 0;
}

}  // namespace

int main(int argc, char** argv) {
  // What make_drivers starts to hold descriptors over a restart of this service.
  if (argc == 4 && std::string_view(argv[1]) == "--holder") {
    const auto socket = parse_number(argv[3], INT32_MAX);
    return socket.ok() ? attach::run_fd_holder(static_cast<int>(*socket)) : int(cli::exit_usage);
  }
  cli::Options options("sp-block",
                       "Provide block devices for the volumes that are attached to this host.");
  cli::ClusterOptions cluster;
  cli::DaemonOptions service;
  std::string way, pod_folder;
  bool release = false;
  cluster.add(options);
  service.add(options);
  options.choice("--way", {"ublk", "nbd", "fuse"}, way,
                 "Kernel interface for the block devices (default: block_way in sp.toml).");
  options.flag("--release", release,
               "Remove the devices that a stopped sp-block left, and exit. Programs that use them "
               "get errors immediately.");
  options.text("--pod", "FOLDER", pod_folder,
               "Run in a pod of the Helm chart, which has this folder for itself.");
  options.check([&]() -> Status {
    if (!release || pod_folder.empty()) return {};
    return Error(Code::invalid, "--release: leave out --pod");
  });
  const auto serve = [&](const attach::PodRun* pod) {
    service.once = release;
    if (service.spin == io::spin_automatic && forbids_polling(cluster)) service.spin = {};
    std::vector<std::string> missing;
    if (!release) missing = os::protect_from_memory_pressure();  // before threads are started
    return cli::run_daemon("sp-block", service.on_node(cluster), [&](cli::Daemon& daemon) {
      for (const std::string& why : missing)
        daemon.host().log.warning("devices may hang when memory runs out", {{"why", why}});
      return start(daemon, cluster, way, release, pod);
    });
  };
  options.run([&]() -> int {
    if (pod_folder.empty()) return serve(nullptr);
    const Result<int> code = serve_in_pod(cluster, pod_folder, serve);
    return code.ok() ? *code : cli::fail("sp-block", code.error());
  });
  return options.execute(argc, argv);
}

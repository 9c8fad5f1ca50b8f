// sp-drive: the drives of this node, and their health.
//   sp-drive list | show SERIAL | advise | serve | release SERIAL | reset SERIAL --yes
// Exit codes: sp(7). A drive that is not well does not change them: sp-status(8) and sp-check(8) do
// that.
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "health/service_linux.h"
#include "health/sheet_file_linux.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/drive/direct_service.h"
#include "tools/drive/drive_views.h"

using namespace sp;

namespace {

std::chrono::milliseconds in_ms(io::Duration time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time);
}

struct Values {
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  cli::DaemonOptions daemon;
  health::ServiceOptions health;
  std::chrono::milliseconds io_timeout = in_ms(nvme::ServiceOptions().io_patience);
  std::chrono::milliseconds admin_timeout = in_ms(nvme::ServiceOptions().admin_patience);
  std::string serial;
  ClusterId cluster_id = 0;
  bool yes = false;
};

Status check_duration(const std::string& option, std::chrono::milliseconds value) {
  if (value >= std::chrono::milliseconds(100) && value <= std::chrono::hours(6)) return {};
  return Error(Code::invalid, option + ": 100ms to 6h");
}

Status check_command_timeout(const std::string& option, std::chrono::milliseconds value) {
  if (value >= std::chrono::seconds(1) && value <= std::chrono::minutes(10)) return {};
  return Error(Code::invalid, option + ": 1s to 10m");
}

Status check_sysfs(const std::string& sysfs) {
  std::error_code ignored;
  if (std::filesystem::is_directory(sysfs + "/block", ignored)) return {};
  return Error(Code::invalid, "--sysfs: " + sysfs + " has no folder 'block'");
}

std::vector<health::NamedDisk> disks_of(const cli::NodeConfig& node) {
  std::vector<health::NamedDisk> disks;
  for (const auto& [instance, server] : node.servers)
    for (const std::string& path : server.disks) disks.push_back({instance, path});
  return disks;
}

// Reads sp.toml, and tells `v.health` of it.
Result<cli::NodeConfig> own_node(Values& v) {
  SP_TRY(const cli::Config config, v.cluster.load());
  SP_TRY(cli::NodeConfig node, v.cluster.own(config));
  v.cluster_id = config.cluster_id;
  v.health.sheet_path = health::sheet_path(config.cluster_id, node.id);
  // Disks are added without a restart of the service. A file that is being edited changes nothing.
  v.health.disks = [path = config.path, id = node.id, disks = disks_of(node)]() mutable {
    const auto again = cli::load_config(path);
    if (again.ok() && again->nodes.contains(id)) disks = disks_of(again->nodes.at(id));
    return disks;
  };
  return node;
}

// A host that is not set up yet has drives, too.
Result<cli::NodeConfig> own_node_or_none(Values& v) {
  std::error_code ignored;
  if (!v.cluster.config.empty() || std::getenv("SP_CONFIG") != nullptr ||
      std::filesystem::exists(cli::config_path(""), ignored))
    return own_node(v);
  v.health.disks = [] { return std::vector<health::NamedDisk>(); };
  return cli::NodeConfig();
}

Result<std::string> list(Values& v) {
  SP_CHECK(own_node_or_none(v));
  const health::Sheet sheet = health::look_at_drives(v.health, true);
  return cli::drives_listed(sheet, health::boot_ms(), v.output);
}

Result<std::string> show(Values& v) {
  SP_CHECK(own_node_or_none(v));
  const health::Sheet sheet = health::look_at_drives(v.health, true);
  return cli::drive_shown(sheet, v.serial, health::boot_ms(), v.output);
}

Result<std::string> advise(Values& v) {
  SP_TRY(const cli::NodeConfig node, own_node_or_none(v));
  std::vector<uint8_t> servers;
  for (const auto& [instance, server] : node.servers) servers.push_back(instance);
  const health::Sheet sheet = health::look_at_drives(v.health, false);
  return cli::advice_listed(
      health::advise(v.health.sysfs, sheet.drives, node.id, servers, node.block_cpus), v.output);
}

int print(const Result<std::string>& text) {
  if (!text.ok()) return cli::fail("sp-drive", text.error());
  std::fwrite(text->data(), 1, text->size(), stdout);
  return cli::exit_done;
}

// `release` and `reset`.
Result<std::string> ask_service(const Values& v, nvme::Verb verb) {
  const auto name = io::parse_drive_name(std::string(io::direct_prefix) + v.serial);
  if (!name.ok() || name->serial != v.serial)
    return Error(Code::invalid, "'" + v.serial + "' is no serial number: see sp-drive list");
  SP_CHECK(nvme::call_service(nvme::service_folder(), verb, v.serial));
  if (verb == nvme::Verb::reset) return "drive " + v.serial + ": reset\n";
  SP_CHECK(nvme::find_kernel_drive({.sys = v.health.sysfs}, v.serial));
  return "drive " + v.serial + ": with the kernel\n";
}

struct Services {
  std::unique_ptr<cli::DirectService> direct;
  std::unique_ptr<health::Service> health;
};

Result<std::shared_ptr<void>> serve(cli::Daemon& daemon, Values& v) {
  SP_TRY(const cli::NodeConfig node, own_node(v));
  auto service = std::make_shared<Services>();
  auto started =
      cli::DirectService::start(daemon.real(), v.cluster_id, v.health,
                                {.admin_patience = v.admin_timeout, .io_patience = v.io_timeout});
  if (started.ok())
    service->direct = std::move(started).value();
  else
    daemon.host().log.warning("this service takes no drives", {{"why", started.error().message()}});
  cli::DirectService* const direct = service->direct.get();
  if (direct != nullptr) v.health.direct = [direct] { return direct->drives(); };
  SP_TRY(service->health, health::Service::start(daemon.host(), v.health));
  if (direct != nullptr) {
    direct->on_change = [health = service->health.get()] { health->refresh(); };
    daemon.on_stop = [&daemon, direct] { direct->stop([&daemon] { daemon.finish(); }); };
  }
  daemon.ready("the drives of node " + std::to_string(node.id));
  return std::shared_ptr<void>(std::move(service));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-drive", "Show and manage the drives of this node.");
  v.cluster.add(options);
  v.output.add(options);
  options.text("--sysfs", "PATH", v.health.sysfs, "Mount point of sysfs (default /sys).")
      .text("--smartctl", "PATH", v.health.smartctl,
            "Program that reads the health of SATA and SAS drives (default smartctl).")
      .duration("--timeout", v.health.pace.patience,
                "Time limit for reading the health of one drive (default 30s).")
      .check([&] { return check_duration("--timeout", v.health.pace.patience); })
      .check([&] { return check_sysfs(v.health.sysfs); });
  options.verb("list", "List the drives of this node, with their health.").run([&] {
    return print(list(v));
  });
  options.verb("show", "Show the details of one drive.")
      .argument("SERIAL", v.serial, "Serial number of the drive, or its device, such as /dev/sda.")
      .run([&] { return print(show(v)); });
  options.verb("advise", "Suggest settings that make the drives faster. Changes nothing.").run([&] {
    return print(advise(v));
  });
  options.verb("serve", "Run the service that reads drive health and controls direct drives.")
      .flag("--verbose", v.daemon.verbose, "Log debug messages too.")
      .duration("--interval", v.health.pace.interval,
                "Time between scans for drives and between NVMe health readings (default 10s).")
      .duration("--smartctl-interval", v.health.pace.smartctl_interval,
                "Time between health readings of SATA and SAS drives (default 10m).")
      .duration("--io-timeout", v.io_timeout,
                "Reset a direct drive when an I/O command takes this long (default 30s).")
      .duration("--admin-timeout", v.admin_timeout,
                "Reset a direct drive when an admin command takes this long (default 60s).")
      .check([&] { return check_command_timeout("--io-timeout", v.io_timeout); })
      .check([&] { return check_command_timeout("--admin-timeout", v.admin_timeout); })
      .check([&] { return check_duration("--interval", v.health.pace.interval); })
      .check([&] { return check_duration("--smartctl-interval", v.health.pace.smartctl_interval); })
      .run([&] {
        return cli::run_daemon("sp-drive", v.daemon.on_node(v.cluster),
                               [&](cli::Daemon& daemon) { return serve(daemon, v); });
      });
  options.verb("release", "Return a direct drive to the kernel. Stop its servers first.")
      .argument("SERIAL", v.serial, "Serial number of the drive.")
      .run([&] { return print(ask_service(v, nvme::Verb::release)); });
  options.verb("reset", "Reset the controller of a direct drive.")
      .argument("SERIAL", v.serial, "Serial number of the drive.")
      .flag("--yes", v.yes, "Confirm the reset. The disks on the drive stall, and may fail.")
      .check([&]() -> Status {
        if (v.yes) return {};
        return Error(Code::invalid,
                     "a reset stalls the drive's disks, and may fail them: give --yes");
      })
      .run([&] { return print(ask_service(v, nvme::Verb::reset)); });
  return options.execute(argc, argv);
}

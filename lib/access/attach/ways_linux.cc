#include "access/attach/ways_linux.h"

#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "access/attach/fd_store_linux.h"
#include "access/attach/fuse_loop.h"
#include "access/attach/nbd_kernel.h"
#include "access/attach/ublk.h"
#include "platform/base/checksum.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

std::vector<WayReport> probe_ways() {
  std::vector<WayReport> reports;
  const auto add = [&](Way way, std::string why_not) {
    reports.push_back({way, why_not.empty(), std::move(why_not)});
  };
  add(Way::ublk, why_no_ublk());
  add(Way::nbd, why_no_nbd_kernel());
  add(Way::fuse, why_no_fuse_loop());
  if (reports[0].works && !ublk_resizes()) std::swap(reports[0], reports[1]);
  return reports;
}

std::vector<WayReport> probe_ways_of_pod() {
  std::vector<WayReport> reports = probe_ways();
  for (WayReport& report : reports)
    if (report.way == Way::fuse) report = {Way::fuse, false, "its devices would end with the pod"};
  return reports;
}

Result<Way> choose_way(const std::vector<WayReport>& reports, std::optional<Way> wanted) {
  std::string reasons;
  for (const WayReport& report : reports) {
    if (wanted && report.way != *wanted) continue;
    if (report.works) return report.way;
    reasons +=
        (reasons.empty() ? "" : "; ") + std::string(way_name(report.way)) + ": " + report.why_not;
  }
  return Error(Code::refused, "no block device can be made here: " + reasons);
}

std::optional<Way> way_of(const std::string& path) {
  char node[64];
  const ssize_t count = ::readlink(path.c_str(), node, sizeof node);
  const std::string_view target(node, count < 0 ? 0 : static_cast<size_t>(count));
  if (target.starts_with("/dev/ublkb")) return Way::ublk;
  if (target.starts_with("/dev/nbd")) return Way::nbd;
  if (target.starts_with("/dev/loop")) return Way::fuse;
  if (struct stat file{}; ::stat(path.c_str(), &file) == 0 && S_ISSOCK(file.st_mode))
    return Way::vhost;
  return std::nullopt;
}

std::string weakness_of(Way way) {
  utsname system{};
  unsigned major = 0, minor = 0;
  if (way != Way::fuse || ::uname(&system) != 0 ||
      std::sscanf(system.release, "%u.%u", &major, &minor) != 2 || major > 6 ||
      (major == 6 && minor >= 9))
    return "";
  return "over FUSE, Linux " + std::string(system.release) +
         " forgets requests that an sp-block had taken which did not end in order (6.9 repeats "
         "them): 'modprobe nbd', then restart sp-block before devices are in use";
}

std::shared_ptr<FdStore> make_store(const DriverOptions& options) {
  auto holder = make_holder_store(options.run_folder + "/holder.socket", options.holder_command);
  if (options.notify_socket.empty()) return holder;
  return make_service_manager_store(options.notify_socket, options.passed_names, std::move(holder));
}

Result<std::vector<std::unique_ptr<Driver>>> make_drivers(io::RealHost& host,
                                                          const DriverOptions& options,
                                                          std::optional<Way> preferred) {
  const auto reports = options.is_in_pod ? probe_ways_of_pod() : probe_ways();
  SP_TRY(const Way first, preferred == Way::vhost ? Way::vhost : choose_way(reports, preferred));
  const auto store = options.store ? options.store : make_store(options);
  const DeviceKeys keys{static_cast<uint16_t>(crc64(as_bytes(options.run_folder)))};
  std::vector<std::unique_ptr<Driver>> drivers;
  for (const WayReport& report : reports) {
    if (!report.works) continue;
    switch (report.way) {
      case Way::ublk: drivers.push_back(std::make_unique<Ublk>(host, keys)); break;
      case Way::nbd: {
        NbdKernelOptions nbd;
        nbd.socket = options.run_folder + "/nbd.socket";
        if (options.lane > 0) nbd.socket += "." + std::to_string(options.lane);
        SP_TRY(auto driver, NbdKernel::create(host, keys, std::move(nbd)));
        drivers.push_back(std::move(driver));
        break;
      }
      case Way::fuse: {
        FuseLoopOptions fuse;
        fuse.folder = options.run_folder + "/fuse";
        drivers.push_back(std::make_unique<FuseLoop>(host, store, std::move(fuse)));
        break;
      }
      case Way::vhost: SP_UNREACHABLE();
    }
  }
  if (std::optional<SocketOptions> sockets = options.sockets) {
    sockets->is_first_thread = options.lane == 0;
    drivers = add_sockets(host, std::move(drivers), store, *sockets);
  }
  std::stable_partition(drivers.begin(), drivers.end(),
                        [&](const auto& driver) { return driver->way() == first; });
  return drivers;
}

}  // namespace sp::attach

// Which ways to make a block device work on this machine, and the drivers for them.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "access/attach/driver.h"
#include "access/attach/sockets_linux.h"

namespace sp::io {
class RealHost;
}

namespace sp::attach {

struct WayReport {
  Way way;
  bool works;
  std::string why_not;  // empty when it works; else what is missing and how to get it
};

// In order of preference: ublk, nbd, fuse. nbd is first if a ublk device cannot grow while it is
// in use. Blocking; needs root to say yes.
std::vector<WayReport> probe_ways();

// The same without fuse, whose devices need a process that outlives the pod.
std::vector<WayReport> probe_ways_of_pod();

// The first that works, or the one wanted. Code::refused with all the reasons.
Result<Way> choose_way(const std::vector<WayReport>& reports, std::optional<Way> wanted);

// In which way the device behind this path is made; none when it is not there, or not one of ours.
std::optional<Way> way_of(const std::string& path);

// What a user of this way should know of this kernel; empty when there is nothing.
std::string weakness_of(Way way);

struct DriverOptions {
  // Mounts, sockets and the holder's socket. Of this process and its successors alone: devices are
  // known by it as theirs.
  std::string run_folder = "/run/storpool";
  std::vector<std::string>
      holder_command;         // e.g. {"/proc/self/exe", "--holder"}, see fd_store_linux.h
  std::string notify_socket;  // $NOTIFY_SOCKET, to keep descriptors in systemd instead of a holder;
                              // empty: a holder
  std::string passed_names;   // $LISTEN_FDNAMES
  std::optional<SocketOptions> sockets;  // none: volumes get no vhost-user sockets
  // If several threads have drivers, each has a lane of its own, and all share one store.
  uint8_t lane = 0;
  std::shared_ptr<FdStore> store;
  bool is_in_pod = false;  // of the Helm chart
};

std::shared_ptr<FdStore> make_store(const DriverOptions& options);  // once in a process

// Drivers for all ways that work, the preferred first. Code::refused when none does.
Result<std::vector<std::unique_ptr<Driver>>> make_drivers(io::RealHost& host,
                                                          const DriverOptions& options,
                                                          std::optional<Way> preferred);

}  // namespace sp::attach

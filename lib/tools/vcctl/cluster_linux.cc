// What a Cluster has of this host: clocks, pauses, and the names of processes.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <fstream>
#include <thread>

#include "platform/base/units.h"
#include "tools/vcctl/cluster.h"

namespace sp::vcctl {

namespace {

// Two hosts may have one name, and two containers one kernel.
std::string place_of_processes() {
  char host[HOST_NAME_MAX + 1] = {};
  gethostname(host, HOST_NAME_MAX);
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat space {};
  stat("/proc/self/ns/pid", &space);
  return fmt::format("{} {}.{} process ", host, boot.substr(0, 13), space.st_ino);
}

}  // namespace

Cluster::Cluster(cli::Remote& remote)
    : remote_(remote), place_(place_of_processes()), self_(place_ + std::to_string(getpid())) {}

bool Cluster::has_ended(const std::string& process) const {
  if (!process.starts_with(place_)) return false;
  const auto number = parse_number(process.substr(place_.size()), INT_MAX);
  return number.ok() && kill(static_cast<pid_t>(*number), 0) != 0 && errno == ESRCH;
}

Task<> Cluster::pause(io::Duration length) {
  std::this_thread::sleep_for(length);
  return Nothing();
}

io::Instant Cluster::now() const {
  return {io::Duration(std::chrono::steady_clock::now().time_since_epoch()).count()};
}

int64_t Cluster::wall_ms() const {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(since).count();
}

}  // namespace sp::vcctl

#include <fstream>

#include "platform/io/cpu_quota.h"

namespace sp::io {

namespace {

// The limit of a parent counts too. A container may see only the last part of its group's path.
bool is_limited_from(const std::string& mount, std::string group, const char* file) {
  for (;; group.erase(group.rfind('/'))) {
    int64_t quota_us = 0;  // "max" and "-1" are none
    if (std::ifstream(mount + group + file) >> quota_us && quota_us > 0) return true;
    if (group.find('/') == std::string::npos) return false;
  }
}

}  // namespace

bool has_cpu_quota(const std::string& root) {
  const std::string mount = root + "/sys/fs/cgroup";
  std::ifstream groups(root + "/proc/self/cgroup");  // cgroups(7)
  for (std::string number, controllers, group; std::getline(groups, number, ':') &&
                                               std::getline(groups, controllers, ':') &&
                                               std::getline(groups, group);) {
    if (controllers.empty() && is_limited_from(mount, group, "/cpu.max")) return true;
    if (("," + controllers + ",").find(",cpu,") != std::string::npos &&
        is_limited_from(mount + "/cpu", group, "/cpu.cfs_quota_us"))
      return true;
  }
  return false;
}

}  // namespace sp::io

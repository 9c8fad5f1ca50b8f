#include "tools/cli/sandbox.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

namespace sp::cli {

namespace {

// The setting that lets a service at the path; empty when nothing of a unit is in the way.
std::string remedy(const std::string& path) {
  if (!path.starts_with('/')) return "";  // such as nvme:SERIAL, which is no file
  // A folder that is still to be made counts by what it is made in.
  std::string there = path;
  while (there.size() > 1 && ::access(there.c_str(), F_OK) != 0)
    there.resize(std::max<size_t>(there.rfind('/'), 1));
  if (::access(there.c_str(), W_OK) != 0 && errno == EROFS) return "ReadWritePaths=" + there;
  if (there == path) return "";
  for (const auto& [folder, setting] : {std::pair{"/home/", "ProtectHome=no"},
                                        {"/root/", "ProtectHome=no"},
                                        {"/run/user/", "ProtectHome=no"},
                                        {"/tmp/", "PrivateTmp=no"},
                                        {"/var/tmp/", "PrivateTmp=no"}})
    if (path.starts_with(folder)) return setting;
  return "";
}

}  // namespace

void name_hidden_paths(Log& log, const std::string& unit, const std::vector<std::string>& paths) {
  if (std::getenv("INVOCATION_ID") == nullptr) return;
  for (const std::string& path : paths) {
    const std::string setting = remedy(path);
    if (!setting.empty())
      log.error("the unit keeps a path from this service",
                {{"path", path},
                 {"do", "'systemctl edit " + unit + "', write the lines [Service] and " + setting +
                            ", then restart it"}});
  }
}

}  // namespace sp::cli

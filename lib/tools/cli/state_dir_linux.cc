#include <fmt/format.h>
#include <mntent.h>

#include <filesystem>
#include <set>

#include "platform/os/os_linux.h"
#include "tools/cli/state_dir.h"

namespace sp::cli {
namespace {

// Without links, and without a slash at the end.
std::filesystem::path resolved_path(const std::string& path) {
  std::error_code failure;
  std::filesystem::path real = std::filesystem::weakly_canonical(path, failure);
  if (failure) real = path;
  return real.has_filename() ? real : real.parent_path();
}

// Nothing here looks at a mount point itself, because a dead NFS server would hang that.
std::set<std::filesystem::path> mount_points_in(const std::string& table) {
  std::set<std::filesystem::path> points;
  FILE* const file = ::setmntent(table.c_str(), "re");
  if (file == nullptr) return points;
  while (const mntent* const entry = ::getmntent(file)) {
    const auto point = std::filesystem::path(entry->mnt_dir).lexically_normal();
    points.insert(point.has_filename() ? point : point.parent_path());
  }
  ::endmntent(file);
  return points;
}

Status check_mounted(const std::string& state_dir, const MountTables& tables) {
  const auto planned = mount_points_in(tables.planned), present = mount_points_in(tables.present);
  for (const auto& path : {std::filesystem::path(state_dir), resolved_path(state_dir)})
    for (auto above = path.lexically_normal(); above.has_relative_path();
         above = above.parent_path())
      if (planned.contains(above) && !present.contains(resolved_path(above)))
        return Error(Code::not_found,
                     fmt::format("state_dir {} is on {}, which is not mounted: mount it, or "
                                 "remove its line from {}",
                                 state_dir, above.string(), tables.planned));
  return {};
}

}  // namespace

Status create_state_dir(const std::string& state_dir, const MountTables& tables) {
  if (!os::list_folder(state_dir).empty()) return {};
  SP_CHECK(check_mounted(state_dir, tables));
  return os::make_folder(state_dir);
}

}  // namespace sp::cli

#include "tools/csi/mounts_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <mntent.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <filesystem>

#include "platform/os/os_linux.h"
#include "tools/csi/names.h"
#include "tools/csi/tool_linux.h"

namespace sp::csi {

namespace {

bool is_node_of(const char* path, dev_t device) {
  struct stat info {};
  return ::stat(path, &info) == 0 && S_ISBLK(info.st_mode) && info.st_rdev == device;
}

// If kubelet's folder is a bind mount, each mount in it has two paths.
bool is_same_place(const std::filesystem::path& one, const std::filesystem::path& other) {
  std::error_code ignored;
  return one.filename() == other.filename() &&
         std::filesystem::equivalent(one.parent_path(), other.parent_path(), ignored);
}

}  // namespace

Result<std::optional<Mounted>> mounted_at(const std::string& path) {
  struct statx info {};
  if (::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &info) != 0) {
    if (errno == ENOENT) return std::optional<Mounted>();
    if (errno == EIO || errno == ESTALE) return std::optional(Mounted());
    return os::system_error("look at " + path, errno);
  }
  if ((info.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) == 0)
    return Error(Code::failed, "sp-csi needs Linux 5.8 or later");
  if ((info.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0) return std::optional<Mounted>();
  if (S_ISBLK(info.stx_mode))
    return std::optional(Mounted{makedev(info.stx_rdev_major, info.stx_rdev_minor), true});
  struct statvfs state {};
  if (::statvfs(path.c_str(), &state) != 0) {
    if (errno == EIO || errno == ESTALE) return std::optional(Mounted());
    return os::system_error("look at " + path, errno);
  }
  return std::optional(Mounted{makedev(info.stx_dev_major, info.stx_dev_minor), false,
                               (state.f_flag & ST_RDONLY) != 0});
}

// Users write their options for mount(8), which knows more of them than the kernel does.
Status mount_file_system(const std::string& device, const std::string& type,
                         const std::vector<std::string>& options, const std::string& path) {
  return run_tool({"mount", "--internal-only", "--no-mtab", "--types", type, "--options",
                   fmt::format("{}", fmt::join(options, ",")), "--source", device, "--target",
                   path});
}

Status bind_mount(const std::string& source, const std::string& path, bool is_block) {
  const int made =
      is_block ? ::mknod(path.c_str(), S_IFREG | 0600, 0) : ::mkdir(path.c_str(), 0750);
  if (made != 0 && errno != EEXIST) return os::system_error("create " + path, errno);
  if (::mount(source.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) == 0) return {};
  return os::system_error("bind " + source + " to " + path, errno);
}

Status make_read_only(const std::string& path) {
  struct statvfs state {};
  if (::statvfs(path.c_str(), &state) != 0) return os::system_error("look at " + path, errno);
  // A remount clears the flags that it does not repeat. These three equal their ST_ constants.
  unsigned long kept = state.f_flag & (MS_NOSUID | MS_NODEV | MS_NOEXEC);
  constexpr unsigned long st_nosymfollow = 0x2000;
  if ((state.f_flag & st_nosymfollow) != 0) kept |= MS_NOSYMFOLLOW;
  if (::mount(nullptr, path.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY | kept, nullptr) ==
      0)
    return {};
  return os::system_error("make " + path + " read-only", errno);
}

Status unmount(const std::string& path, Log& log) {
  while (true) {
    SP_TRY(const auto mounted, mounted_at(path));
    if (!mounted) return {};
    // A copy of the mount in another namespace would keep its cache until the worker is fenced.
    const auto flush = mounted->is_block ? ::fsync : ::syncfs;
    if (const os::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC)); !fd || flush(fd.number()) != 0)
      log.warning("data that was not synced may be lost",
                  {{"error", os::system_error("flush " + path, errno).message()}});
    if (::umount2(path.c_str(), UMOUNT_NOFOLLOW) != 0)
      return os::system_error("unmount " + path, errno);
  }
}

Result<std::string> share_mounted_at(const std::string& path) {
  FILE* const table = ::setmntent("/proc/self/mounts", "re");
  if (table == nullptr) return os::system_error("read the table of mounts", errno);
  std::string found;
  mntent entry{};
  char line[4 * PATH_MAX];
  while (::getmntent_r(table, &entry, line, sizeof line) != nullptr) {
    // Other mount points are not looked at, because a file server may hang.
    const bool is_ours =
        std::string_view(entry.mnt_type) == "nfs4" &&
        std::string_view(entry.mnt_fsname).find(std::string(":/") + share_name_prefix) !=
            std::string_view::npos;
    if (is_ours && is_same_place(entry.mnt_dir, path)) found = entry.mnt_fsname;
  }
  ::endmntent(table);
  return found;
}

Result<std::string> other_mount_of(dev_t device, const std::string& except) {
  FILE* const table = ::setmntent("/proc/self/mounts", "re");
  if (table == nullptr) return os::system_error("read the table of mounts", errno);
  std::string found;
  mntent entry{};
  char line[4 * PATH_MAX];
  while (found.empty() && ::getmntent_r(table, &entry, line, sizeof line) != nullptr) {
    // Other mount points are not looked at, because a file server may hang.
    const bool may_be_node = std::string_view(entry.mnt_type).ends_with("tmpfs");
    const char* const node = may_be_node ? entry.mnt_dir : entry.mnt_fsname;
    if (may_be_node != std::string_view(node).starts_with("/dev/") && is_node_of(node, device) &&
        !is_same_place(entry.mnt_dir, except))
      found = entry.mnt_dir;
  }
  ::endmntent(table);
  return found;
}

}  // namespace sp::csi

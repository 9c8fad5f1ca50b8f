#include "tools/cli/whole_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>

#include "platform/base/units.h"
#include "platform/os/os_linux.h"

namespace sp::replicate {

namespace {

namespace fs = std::filesystem;
constexpr const char* ending = ".sp-part.";  // and the process, so that two of them do not meet
constexpr const char* access_acl = "system.posix_acl_access";

fs::path folder_of(const fs::path& file) {
  return file.has_parent_path() ? file.parent_path() : fs::path(".");
}

// Some file systems cannot do that for a folder, and a folder may be closed to reading.
Status write_back(const std::string& path) {
  const os::Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const bool is_done = fd ? ::fsync(fd.number()) == 0 || errno == EINVAL : errno == EACCES;
  return is_done ? Status() : os::system_error("write " + path, errno);
}

// Without the flag where the file system lacks it, as NFS does.
bool rename_to_new(const std::string& from, const std::string& to) {
  if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return true;
  if (errno != EINVAL && errno != ENOSYS) return false;
  if (::access(to.c_str(), F_OK) != 0) return ::rename(from.c_str(), to.c_str()) == 0;
  errno = EEXIST;
  return false;
}

// Of commands that were killed: nothing writes to them, here or on another host of a shared folder.
void remove_remains(const fs::path& file) {
  std::error_code ignored;
  const std::string begin = file.filename().string() + ending;
  for (const auto& entry : fs::directory_iterator(folder_of(file), ignored)) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with(begin)) continue;
    const auto process = parse_number(name.substr(begin.size()), INT32_MAX);
    if (!process.ok() || kill(static_cast<pid_t>(*process), 0) == 0 || errno != ESRCH) continue;
    const auto written = entry.last_write_time(ignored);
    if (!ignored && fs::file_time_type::clock::now() - written > std::chrono::hours(1))
      fs::remove(entry.path(), ignored);
  }
}

}  // namespace

Result<WholeFile> WholeFile::of(const std::string& file, bool replace) {
  std::error_code ignored;
  const fs::file_type type = fs::status(file, ignored).type();
  WholeFile target;
  target.file_ = file;
  if (file.empty() || file == "-") return target;
  target.replaces_ = replace;
  if (type == fs::file_type::not_found && fs::is_symlink(file, ignored)) {
    // The link stays. If it leads into a folder that is not mounted, the file cannot be made.
    return of((folder_of(file) / fs::read_symlink(file, ignored)).string(), replace);
  }
  if (type != fs::file_type::not_found && !replace)
    return Error(Code::exists, fmt::format("{} exists: give --overwrite, or another name", file));
  if (type != fs::file_type::not_found && type != fs::file_type::regular) return target;
  if (type == fs::file_type::regular) target.file_ = fs::canonical(file, ignored).string();
  target.part_ = fmt::format("{}{}{}", target.file_, ending, getpid());
  remove_remains(target.file_);
  return target;
}

void WholeFile::keep_readers() const {
  struct stat old {};
  if (part_.empty() || !replaces_ || ::stat(file_.c_str(), &old) != 0) return;
  // The rights would open the file to another owner or group.
  if (::lchown(part_.c_str(), old.st_uid, old.st_gid) != 0) return;
  std::string acl(XATTR_SIZE_MAX, '\0');
  const ssize_t size = ::getxattr(file_.c_str(), access_acl, acl.data(), acl.size());
  if (size > 0)  // this sets the mode too
    ::lsetxattr(part_.c_str(), access_acl, acl.data(), static_cast<size_t>(size), 0);
  else
    ::fchmodat(AT_FDCWD, part_.c_str(), old.st_mode & 0666, AT_SYMLINK_NOFOLLOW);
}

Status WholeFile::end(bool whole) const {
  if (part_.empty()) return {};
  Status written = whole ? write_back(part_) : Status();
  if (!whole || !written.ok()) {
    std::error_code ignored;
    fs::remove(part_, ignored);
    return written;
  }
  if (replaces_ ? ::rename(part_.c_str(), file_.c_str()) == 0 : rename_to_new(part_, file_))
    return write_back(folder_of(file_));
  if (errno != EEXIST) return os::system_error("rename " + part_, errno);
  return Error(
      Code::exists,
      fmt::format("{} was created meanwhile; rename {}, which has the output", file_, part_));
}

void keep_output_private() {
  const bool has_acl = ::fgetxattr(STDOUT_FILENO, access_acl, nullptr, 0) > 0;
  struct stat output {};
  if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode))
    fchmod(STDOUT_FILENO, has_acl ? output.st_mode & 0660 : 0600);  // FAT has no modes
}

}  // namespace sp::replicate

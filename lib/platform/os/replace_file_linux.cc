#include "platform/os/replace_file_linux.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>

#include "platform/os/os_linux.h"

namespace sp::os {

namespace {

Error write_error(const std::string& what, int reason) {
  Error error = system_error(what, reason);
  if (reason != ENOSPC && reason != EDQUOT) return error;
  return {Code::no_space, error.message()};
}

// Each of these three functions leaves the reason for a failure in errno.

Fd create_draft(const Fd& folder, std::string& draft, const Replacement& how) {
  if (how.has_concurrent_writers) {
    uint32_t number = 0;
    if (::getrandom(&number, sizeof number, 0) < 0) return {};
    draft += std::to_string(number);
  } else {
    (void)::unlinkat(folder.number(), draft.c_str(), 0);
  }
  return Fd(
      ::openat(folder.number(), draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
}

bool fill_draft(const Fd& file, std::string_view text, const Replacement& how) {
  if (how.owner && ::fchown(file.number(), how.owner->user, how.owner->group) != 0) return false;
  if (::fchmod(file.number(), how.mode) != 0) return false;
  while (!text.empty()) {
    errno = ENOSPC;  // for a write that takes nothing
    const ssize_t count = ::write(file.number(), text.data(), text.size());
    if (count <= 0) return false;
    text.remove_prefix(static_cast<size_t>(count));
  }
  return how.durability == Durability::cached || ::fsync(file.number()) == 0;
}

bool flush_name(const Fd& folder, const Fd& file) {
  const Fd readable(::openat(folder.number(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // A folder that this user may write but not read is flushed with its whole file system.
  if (!readable) return errno == EACCES && ::syncfs(file.number()) == 0;
  return ::fsync(readable.number()) == 0 || errno == EINVAL;  // some file systems have no such call
}

}  // namespace

Status replace_file(const std::string& path, std::string_view text, const Replacement& how) {
  const std::string above = path.substr(0, path.rfind('/') + 1) + ".";
  const Fd folder(::open(above.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (folder) return replace_file(folder, path, text, how);
  const int reason = errno;
  return system_error("write " + path, reason);
}

Status replace_file(const Fd& folder, const std::string& path, std::string_view text,
                    const Replacement& how) {
  const std::string what = "write " + path, name = path.substr(path.rfind('/') + 1);
  std::string draft = "." + name + ".new";
  const Fd file = create_draft(folder, draft, how);
  if (!file) return write_error(what, errno);
  if (!fill_draft(file, text, how) ||
      ::renameat(folder.number(), draft.c_str(), folder.number(), name.c_str()) != 0) {
    const int reason = errno;
    (void)::unlinkat(folder.number(), draft.c_str(), 0);
    return write_error(what, reason);
  }
  if (how.durability == Durability::flushed && !flush_name(folder, file))
    return system_error(what, errno);
  return {};
}

}  // namespace sp::os

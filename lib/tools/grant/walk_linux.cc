#include "tools/grant/walk_linux.h"

#include <fmt/format.h>
#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>

#include "tools/cli/output.h"

namespace sp::grant {

namespace {

constexpr int followed_links_max = 40;  // as in Linux

Walked failed_walk(int error_number, std::string refusal = "") {
  Walked walked;
  walked.error_number = error_number;
  walked.refusal = std::move(refusal);
  return walked;
}

// Removes the first name from `rest`. The root directory has the name "/".
std::string take_name(std::string& rest) {
  const size_t size = rest.starts_with('/') ? 1 : std::min(rest.find('/'), rest.size());
  std::string name = rest.substr(0, size);
  const bool has_slash = size < rest.size();
  rest.erase(0, rest.find_first_not_of('/', size));
  if (rest.empty() && has_slash) rest = ".";  // "file/" is an error
  return name;
}

int open_name(int directory, const std::string& name) {
  constexpr int flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
  // Only O_DIRECTORY triggers an automount.
  const int number = ::openat(directory, name.c_str(), flags | O_DIRECTORY);
  return number >= 0 || errno != ENOTDIR ? number : ::openat(directory, name.c_str(), flags);
}

// Others can add names to a sticky directory, but cannot replace those of root.
bool can_only_root_change(const struct stat& status) {
  const bool is_sticky = S_ISDIR(status.st_mode) && (status.st_mode & S_ISVTX) != 0;
  return status.st_uid == 0 && (is_sticky || (status.st_mode & (S_IWGRP | S_IWOTH)) == 0);
}

// A lookup that fails counts as a service.
bool is_service_user(uid_t user) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16384> texts{};
  if (::getpwuid_r(user, &entry, texts.data(), texts.size(), &found) != 0) return true;
  return found != nullptr && std::string_view(found->pw_name).starts_with("sp-");
}

// Empty if the link is followed. The second rule is that of fs.protected_symlinks.
std::string why_not_follow(const struct stat& link, const struct stat& directory) {
  if (link.st_uid == 0) return "";
  if (is_service_user(link.st_uid)) return "who runs a service";
  const bool is_shared = (directory.st_mode & (S_ISVTX | S_IWOTH)) == (S_ISVTX | S_IWOTH);
  return is_shared && directory.st_uid != link.st_uid ? "in a directory that all may write" : "";
}

}  // namespace

Status Walked::outcome(const std::string& path) const {
  if (error_number == 0) return {};
  if (refusal.empty()) return os::system_error("cannot open " + path, error_number);
  return Error(Code::refused, fmt::format("cannot open {}: {}", path, refusal));
}

Walked walk(const std::string& path, int directory) {
  if (path.empty()) return failed_walk(ENOENT);
  Walked at;
  int links = 0;
  for (std::string rest = path.starts_with('/') ? path : "./" + path; !rest.empty();) {
    const std::string name = take_name(rest);
    os::Fd next(open_name(at.fd ? at.fd.number() : directory, name));
    struct stat status {};
    if (!next || ::fstat(next.number(), &status) != 0) return failed_walk(errno);
    if (!S_ISDIR(status.st_mode) && status.st_nlink > 1 && !are_hard_links_protected())
      return failed_walk(EACCES, cli::json_quoted(name) +
                                     " has several hard links, and fs.protected_hardlinks is 0");
    if (!S_ISLNK(status.st_mode)) {
      at.fd = std::move(next);
      at.status = status;
      at.is_only_roots = at.is_only_roots && can_only_root_change(status);
      continue;
    }
    if (const std::string why = why_not_follow(status, at.status); !why.empty())
      return failed_walk(EACCES, fmt::format("{} is a symbolic link of user {}, {}",
                                             cli::json_quoted(name), status.st_uid, why));
    at.is_only_roots = at.is_only_roots && status.st_uid == 0;
    if (++links > followed_links_max) return failed_walk(ELOOP);
    std::string target(PATH_MAX, '\0');
    const ssize_t size = ::readlinkat(next.number(), "", target.data(), target.size());
    if (size <= 0) return failed_walk(size < 0 ? errno : ENOENT);
    target.resize(static_cast<size_t>(size));
    rest = rest.empty() ? target : fmt::format("{}/{}", target, rest);
  }
  return at;
}

std::string handle_of(const os::Fd& fd) { return fmt::format("/proc/self/fd/{}", fd.number()); }

bool are_hard_links_protected() {
  const auto setting = os::read_small_file("/proc/sys/fs/protected_hardlinks");
  return setting.ok() && *setting == "1";
}

}  // namespace sp::grant

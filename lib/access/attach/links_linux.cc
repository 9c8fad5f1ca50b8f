#include "access/attach/links_linux.h"

#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>

#include "platform/os/os_linux.h"

namespace sp::attach {

Status set_link(const std::string& folder, const std::string& name, const std::string& target) {
  SP_CHECK(os::make_folder(folder));
  const std::string path = folder + "/" + name, fresh = folder + "/." + name + ".new";
  ::unlink(fresh.c_str());
  if (::symlink(target.c_str(), fresh.c_str()) != 0)
    return os::system_error("link " + fresh, errno);
  if (::rename(fresh.c_str(), path.c_str()) != 0) return os::system_error("link " + path, errno);
  return ok_status();
}

Status remove_link(const std::string& folder, const std::string& name) {
  const std::string path = folder + "/" + name;
  if (::unlink(path.c_str()) != 0 && errno != ENOENT)
    return os::system_error("remove " + path, errno);
  return ok_status();
}

std::string link_target(const std::string& folder, const std::string& name) {
  std::string target(PATH_MAX, '\0');
  const ssize_t size = ::readlink((folder + "/" + name).c_str(), target.data(), target.size());
  target.resize(size < 0 ? 0 : static_cast<size_t>(size));
  return target;
}

Status keep_only_link_to(const std::string& folder, const std::string& name,
                         const std::string& target) {
  std::string found(target.size() + 1, '\0');
  for (const std::string& other : os::list_folder(folder)) {
    const ssize_t size = ::readlink((folder + "/" + other).c_str(), found.data(), found.size());
    if (other != name && size == std::ssize(target) && found.starts_with(target))
      SP_CHECK(remove_link(folder, other));
  }
  return ok_status();
}

Status keep_only_links(const std::string& folder, const std::set<std::string>& names) {
  for (const std::string& name : os::list_folder(folder)) {
    char target[1];
    if (names.contains(name) ||
        ::readlink((folder + "/" + name).c_str(), target, sizeof target) < 0)
      continue;
    SP_CHECK(remove_link(folder, name));
  }
  return ok_status();
}

}  // namespace sp::attach

#include "platform/io/users_linux.h"

#include <grp.h>
#include <pwd.h>

#include <vector>

namespace sp::io {

namespace {

constexpr size_t account_bytes_max = 64u << 10;

std::optional<HostUser> host_user_of(const passwd* entry) {
  if (entry == nullptr) return std::nullopt;
  return HostUser{entry->pw_name, entry->pw_uid, entry->pw_gid};
}

}  // namespace

std::optional<HostUser> find_user(const std::string& name) {
  std::vector<char> texts(account_bytes_max);
  passwd entry{}, *found = nullptr;
  ::getpwnam_r(name.c_str(), &entry, texts.data(), texts.size(), &found);
  return host_user_of(found);
}

std::optional<HostUser> find_user(uid_t id) {
  std::vector<char> texts(account_bytes_max);
  passwd entry{}, *found = nullptr;
  ::getpwuid_r(id, &entry, texts.data(), texts.size(), &found);
  return host_user_of(found);
}

std::optional<gid_t> find_group(const std::string& name) {
  std::vector<char> texts(account_bytes_max);
  group entry{}, *found = nullptr;
  ::getgrnam_r(name.c_str(), &entry, texts.data(), texts.size(), &found);
  if (found == nullptr) return std::nullopt;
  return found->gr_gid;
}

// Not by getgrouplist(3): that would ask a directory server at each call.
bool is_service_user(uid_t id) {
  std::vector<char> texts(account_bytes_max);
  group entry{}, *found = nullptr;
  ::getgrnam_r(services_group, &entry, texts.data(), texts.size(), &found);
  if (found == nullptr) return false;
  const std::optional<HostUser> user = find_user(id);
  if (!user) return false;
  for (char** member = found->gr_mem; *member != nullptr; ++member)
    if (user->name == *member) return true;
  return user->group == found->gr_gid;
}

}  // namespace sp::io

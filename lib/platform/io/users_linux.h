// Users and groups of this host. Thread rule: any thread. The functions block.
#pragma once
#include <sys/types.h>

#include <optional>
#include <string>

namespace sp::io {

// Its members are the services of a node: sp-users(7).
constexpr char services_group[] = "sp-node";

struct HostUser {
  std::string name;
  uid_t id = 0;
  gid_t group = 0;
};

std::optional<HostUser> find_user(const std::string& name);
std::optional<HostUser> find_user(uid_t id);
std::optional<gid_t> find_group(const std::string& name);
bool is_service_user(uid_t id);  // a member of `services_group`

}  // namespace sp::io

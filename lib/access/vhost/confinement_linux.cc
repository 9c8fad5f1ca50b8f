#include "access/vhost/confinement_linux.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

namespace sp::vhost {

Status check_confinement(const os::Fd& connection) {
  const std::string domains = "/run/libvirt/sp-confine";
  if (::access(domains.c_str(), F_OK) != 0 || ::access("/sys/kernel/security/apparmor", F_OK) != 0)
    return {};
  ucred peer{};
  sockaddr_un own{};
  socklen_t peer_size = sizeof peer, own_size = sizeof own;
  if (::getsockopt(connection.number(), SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) != 0 ||
      ::getsockname(connection.number(), reinterpret_cast<sockaddr*>(&own), &own_size) != 0)
    return os::system_error("identify the peer", errno);
  // Those kernels have no SO_PEERSEC either.
  SP_TRY(const std::string label,
         os::read_small_file("/proc/" + std::to_string(peer.pid) + "/attr/apparmor/current"));
  return check_domain_socket(
      label, domains, std::string(own.sun_path, ::strnlen(own.sun_path, sizeof own.sun_path)));
}

Status check_domain_socket(std::string_view label, const std::string& domains,
                           const std::string& socket) {
  constexpr std::string_view prefix = "libvirt-";
  constexpr size_t uuid_bytes = 36;
  if (!label.starts_with(prefix) || label.ends_with("(complain)")) return {};
  const std::string uuid(label.substr(prefix.size(), uuid_bytes));
  const std::string list = domains + "/" + uuid + "/wanted";
  if (::access(list.c_str(), F_OK) != 0 && errno == ENOENT) return {};
  std::ifstream paths(list);
  std::error_code missing;
  for (std::string path; std::getline(paths, path);) {
    const auto real = std::filesystem::canonical(path, missing);
    if (!missing && real == std::filesystem::canonical(socket, missing)) return {};
  }
  return Error(Code::not_authorised, "the volume is no disk of the domain " + uuid +
                                         ": run sp-confine before a hot-plug");
}

}  // namespace sp::vhost

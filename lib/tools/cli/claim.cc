#include "tools/cli/claim.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <optional>

#include "platform/base/checksum.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/packet_linux.h"
#include "platform/io/users_linux.h"

namespace sp::cli {

namespace {

constexpr size_t abstract_name_bytes_max = sizeof(sockaddr_un::sun_path) - 1;

// The owner of the socket that a message of sock_diag(7) describes, if it is bound to `name`.
std::optional<uid_t> owner_if_bound_to(const nlmsghdr& message, std::string_view name) {
  auto* const described = static_cast<unix_diag_msg*>(NLMSG_DATA(&message));
  if (described->udiag_type != SOCK_STREAM) return std::nullopt;
  std::optional<uid_t> owner;
  bool is_bound = false;
  auto left = static_cast<int>(message.nlmsg_len - NLMSG_LENGTH(sizeof *described));
  for (auto* part = reinterpret_cast<rtattr*>(described + 1); RTA_OK(part, left);
       part = RTA_NEXT(part, left)) {
    const std::string_view value(static_cast<const char*>(RTA_DATA(part)), RTA_PAYLOAD(part));
    if (part->rta_type == UNIX_DIAG_NAME)
      is_bound = value.starts_with('\0') && value.substr(1) == name;
    if (part->rta_type == UNIX_DIAG_UID) std::memcpy(&owner.emplace(), value.data(), sizeof(uid_t));
  }
  return is_bound ? owner : std::nullopt;
}

// Nothing when there is no such socket, or the kernel does not say.
std::optional<uid_t> owner_of_socket(std::string_view name) {
  const io::OwnedFd kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  struct {
    nlmsghdr head;
    unix_diag_req body;
  } request{};
  request.head.nlmsg_len = sizeof request;
  request.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.head.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
  request.body.sdiag_family = AF_UNIX;
  request.body.udiag_states = UINT32_MAX;
  request.body.udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_UID;
  if (::send(kernel.get(), &request, sizeof request, 0) < 0) return std::nullopt;
  alignas(nlmsghdr) char answer[32768];
  for (ssize_t got = 0; (got = ::recv(kernel.get(), answer, sizeof answer, 0)) > 0;) {
    auto left = static_cast<uint32_t>(got);
    for (auto* message = reinterpret_cast<nlmsghdr*>(answer); NLMSG_OK(message, left);
         message = NLMSG_NEXT(message, left)) {
      if (message->nlmsg_type != SOCK_DIAG_BY_FAMILY) return std::nullopt;
      if (const auto owner = owner_if_bound_to(*message, name)) return owner;
    }
  }
  return std::nullopt;
}

bool may_read_key(uid_t user, const struct stat& key) {
  if (user == 0 || user == ::geteuid() || user == key.st_uid) return true;
  if (io::is_service_user(user)) return true;
  passwd entry{}, *found = nullptr;
  char texts[16384];
  if ((key.st_mode & S_IRGRP) == 0) return false;
  if (::getpwuid_r(user, &entry, texts, sizeof texts, &found) != 0) return true;  // unknown
  if (found == nullptr) return false;
  std::vector<gid_t> groups(65536);
  auto count = static_cast<int>(groups.size());
  if (::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) < 0) return true;
  groups.resize(static_cast<size_t>(count));
  return std::ranges::find(groups, key.st_gid) != groups.end();
}

bool is_strangers_socket(std::string_view name, const std::string& key_file) {
  struct stat status {};
  // Without a cluster key no older program runs, so only the lock counts.
  if (::stat(key_file.c_str(), &status) != 0) return errno == ENOENT;
  const std::optional<uid_t> owner = owner_of_socket(name);
  return owner && !may_read_key(*owner, status);
}

enum class ByteLock : uint8_t { ours, anothers, impossible };

// A reader can take only shared locks. It holds the byte when nobody else has one after its own.
ByteLock lock_byte_of(std::string_view name, const io::OwnedFd& file) {
  struct flock range {};
  range.l_type = F_RDLCK;
  range.l_whence = SEEK_SET;
  range.l_start = static_cast<off_t>(crc64(as_bytes(name)) >> 2);
  range.l_len = 1;
  if (::fcntl(file.get(), F_OFD_SETLK, &range) != 0) return ByteLock::impossible;
  range.l_type = F_WRLCK;
  if (::fcntl(file.get(), F_OFD_GETLK, &range) != 0) return ByteLock::impossible;
  return range.l_type == F_UNLCK ? ByteLock::ours : ByteLock::anothers;
}

Result<bool> try_claim(const std::string& key_file, std::string_view whole,
                       bool despite_strangers) {
  const std::string_view name = whole.substr(0, abstract_name_bytes_max);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path + 1, name.size());
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  const io::OwnedFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.get() < 0)
    return Error(Code::io, fmt::format("unix socket: {}", std::strerror(errno)));
  const bool is_bound = ::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), size) == 0;
  if (!is_bound && !despite_strangers) return false;
  if (!is_bound && !is_strangers_socket(name, key_file)) return false;
  const io::OwnedFd claims(::open(io::run_path("claims").c_str(), O_RDONLY | O_CLOEXEC));
  const io::OwnedFd key(::open(key_file.c_str(), O_RDONLY | O_CLOEXEC));
  bool is_locked = false;
  for (const io::OwnedFd* file : {&claims, &key}) {
    const ByteLock lock = lock_byte_of(name, *file);
    if (lock == ByteLock::anothers) return false;
    is_locked = is_locked || lock == ByteLock::ours;
  }
  if (!is_locked && !is_bound) return false;
  // These copies are never closed: the claim lasts as long as the process.
  for (const int fd : {socket.get(), claims.get(), key.get()})
    if (fd >= 0 && ::fcntl(fd, F_DUPFD_CLOEXEC, 3) < 0)
      return Error(Code::io, fmt::format("keep a claim: {}", std::strerror(errno)));
  return true;
}

}  // namespace

Result<size_t> claim_one_of(const std::string& key_file, const std::vector<std::string>& names) {
  // A user with a copy of the key looks like a stranger: those names are taken last.
  for (const bool despite_strangers : {false, true}) {
    for (size_t index = 0; index < names.size(); ++index) {
      SP_TRY(const bool is_ours, try_claim(key_file, names[index], despite_strangers));
      if (is_ours) return index;
    }
  }
  return Error(Code::refused, "another process of this host holds it");
}

}  // namespace sp::cli

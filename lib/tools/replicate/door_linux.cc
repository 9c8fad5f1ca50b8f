#include "tools/replicate/door.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "backup/sites/lanes.h"
#include "platform/io/linux/real_host.h"

namespace sp::station {

namespace {

struct DoorAddress {
  explicit DoorAddress(const std::string& ticket) {
    const std::string name = "sp-lanes-" + ticket;
    address.sun_family = AF_UNIX;
    const size_t copied = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + copied);
  }
  const sockaddr* any() const { return reinterpret_cast<const sockaddr*>(&address); }
  sockaddr_un address{};
  socklen_t size = 0;
};

// The name of a site, with the two descriptors of a lane.
struct Handover {
  static constexpr size_t descriptors_bytes = 2 * sizeof(int);
  explicit Handover(std::string& text) : part{text.data(), text.size()} {
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
  }
  iovec part;
  msghdr message{};
  alignas(cmsghdr) char control[CMSG_SPACE(descriptors_bytes)] = {};
};

bool is_own_user(const replicate::OwnFd& socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return getsockopt(socket.number(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         peer.uid == geteuid();
}

// The process of the lane ends with `guest`, and its connection with it.
class GuestSource final : public replicate::ByteSource {
 public:
  GuestSource(replicate::OwnFd guest, std::unique_ptr<ByteSource> pipe)
      : guest_(std::move(guest)), pipe_(std::move(pipe)) {}
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    pipe_->read(into, std::move(done));
  }

 private:
  replicate::OwnFd guest_;
  std::unique_ptr<ByteSource> pipe_;
};

}  // namespace

Door::Door(io::RealHost& real, std::string site, std::function<void(sites::Pipes)> admit)
    : real_(real), site_(std::move(site)), admit_(std::move(admit)) {
  const std::string ticket =
      fmt::format("{:016x}{:016x}", real.host().random.number(), real.host().random.number());
  const DoorAddress door(ticket);
  const int fd = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  listener_.socket = replicate::OwnFd(fd);
  if (::bind(fd, door.any(), door.size) != 0 || ::listen(fd, sites::lanes_max) != 0) return;
  listener_.watch = real.watcher().watch_readable(fd, [this] { accept(); });
  ticket_ = ticket;
}

void Door::accept() {
  replicate::OwnFd socket(
      accept4(listener_.socket.number(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!is_own_user(socket) || guests_.size() >= sites::lanes_max) return;
  const auto guest = guests_.insert(guests_.end(), Guest{std::move(socket), nullptr});
  guest->watch =
      real_.watcher().watch_readable(guest->socket.number(), [this, guest] { receive(guest); });
}

void Door::receive(std::list<Guest>::iterator guest) {
  std::string site(site_.size() + 1, '\0');
  Handover handover(site);
  const ssize_t got = recvmsg(guest->socket.number(), &handover.message, MSG_CMSG_CLOEXEC);
  if (got < 0 && errno == EAGAIN) return;
  replicate::OwnFd socket = std::move(guest->socket);
  guests_.erase(guest);
  const cmsghdr* const rights = got > 0 ? CMSG_FIRSTHDR(&handover.message) : nullptr;
  if (rights == nullptr || rights->cmsg_type != SCM_RIGHTS) return;
  int fds[2] = {-1, -1};
  std::memcpy(fds, CMSG_DATA(rights), std::min<size_t>(sizeof fds, rights->cmsg_len - CMSG_LEN(0)));
  replicate::OwnFd in(fds[0]), out(fds[1]);
  site.resize(static_cast<size_t>(got));
  if (fds[1] < 0 || site != site_) return;
  auto source = replicate::own_source(real_.host(), real_.watcher(), std::move(in), "the link");
  auto sink = replicate::own_sink(real_.host(), real_.watcher(), std::move(out), "the link");
  for (const int fd : fds) (void)fcntl(fd, F_SETPIPE_SZ, lane_pipe_bytes);
  admit_({std::make_unique<GuestSource>(std::move(socket), std::move(source)), std::move(sink)});
}

std::optional<std::string> ticket_of_lane() {
  const char* const asked = std::getenv("SSH_ORIGINAL_COMMAND");
  if (asked == nullptr || !std::string_view(asked).starts_with(lane_command)) return std::nullopt;
  return asked + lane_command.size();
}

Status serve_lane(const std::string& site, const std::string& ticket) {
  const DoorAddress door(ticket);
  const replicate::OwnFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  std::string text = site;
  Handover handover(text);
  const int fds[2] = {STDIN_FILENO, STDOUT_FILENO};
  cmsghdr* const rights = CMSG_FIRSTHDR(&handover.message);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(sizeof fds);
  std::memcpy(CMSG_DATA(rights), fds, sizeof fds);
  if (::connect(socket.number(), door.any(), door.size) != 0 || !is_own_user(socket) ||
      sendmsg(socket.number(), &handover.message, MSG_NOSIGNAL) < 0)
    return Error(Code::not_found,
                 "a further connection finds no session on this host: the session is over, or the "
                 "address of the site leads to several hosts");
  for (const int fd : fds) ::close(fd);
  char nothing = 0;
  while (::recv(socket.number(), &nothing, 1, 0) < 0 && errno == EINTR) continue;
  return {};
}

}  // namespace sp::station

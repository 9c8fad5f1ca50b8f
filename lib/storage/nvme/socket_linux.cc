#include "storage/nvme/socket_linux.h"

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "storage/nvme/pci_linux.h"

namespace sp::nvme {

namespace {

constexpr size_t descriptors_max = 4;
constexpr int socket_kind = SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK;
constexpr int call_patience_ms = 180'000;  // a controller may take 128 s to become ready
constexpr io::Duration accept_pause = std::chrono::milliseconds(100);

Result<sockaddr_un> socket_address(const std::string& folder) {
  const std::string path = folder + "/seats";
  sockaddr_un address{.sun_family = AF_UNIX};
  if (path.size() >= sizeof address.sun_path)
    return Error(Code::invalid, path + " is too long for a socket");
  path.copy(address.sun_path, path.size());
  return address;
}

Result<io::OwnedFd> connect_to(const std::string& folder) {
  SP_TRY(const sockaddr_un address, socket_address(folder));
  io::OwnedFd fd(::socket(AF_UNIX, socket_kind, 0));
  if (fd.get() >= 0 &&
      ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
    return fd;
  if (errno == EACCES || errno == EPERM)
    return Error(Code::not_authorised,
                 std::string(address.sun_path) + " is for root and the group sp-direct");
  if (errno == ENOENT || errno == ECONNREFUSED)
    return Error(Code::unreachable, "sp-drive serve does not run (systemctl start sp-drive)");
  return Error(Code::refused, io::system_error(address.sun_path, "connect", errno).message());
}

struct Control {
  alignas(cmsghdr) char bytes[CMSG_SPACE(descriptors_max * sizeof(int))] = {};
};

bool send_packet(int socket, std::vector<std::byte> bytes, const std::vector<int>& descriptors) {
  iovec data{bytes.data(), bytes.size()};
  msghdr packet{.msg_iov = &data, .msg_iovlen = 1};
  Control control;
  if (const size_t size = descriptors.size() * sizeof(int); size > 0) {
    packet.msg_control = control.bytes;
    packet.msg_controllen = CMSG_SPACE(size);
    cmsghdr* const head = CMSG_FIRSTHDR(&packet);
    head->cmsg_len = CMSG_LEN(size);
    head->cmsg_level = SOL_SOCKET;
    head->cmsg_type = SCM_RIGHTS;
    std::memcpy(CMSG_DATA(head), descriptors.data(), size);
  }
  return sendmsg(socket, &packet, MSG_NOSIGNAL) > 0;
}

// Code::transient: there is none yet. Code::closed. Else as of decode_message.
Result<Message> receive_packet(int socket, std::vector<io::OwnedFd>& descriptors) {
  std::array<std::byte, message_bytes_max> bytes{};
  iovec data{bytes.data(), bytes.size()};
  Control control;
  msghdr packet{.msg_iov = &data,
                .msg_iovlen = 1,
                .msg_control = control.bytes,
                .msg_controllen = sizeof control.bytes};
  const ssize_t size = recvmsg(socket, &packet, MSG_CMSG_CLOEXEC);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return Error(Code::transient, "");
  const cmsghdr* const head = size < 0 ? nullptr : CMSG_FIRSTHDR(&packet);
  if (head != nullptr && head->cmsg_level == SOL_SOCKET && head->cmsg_type == SCM_RIGHTS) {
    const Bytes list(reinterpret_cast<const std::byte*>(CMSG_DATA(head)),
                     head->cmsg_len - CMSG_LEN(0));
    for (size_t at = 0; at < list.size(); at += sizeof(int))
      descriptors.emplace_back(load<int>(list.subspan(at)));
  }
  if (size <= 0) return Error(Code::closed, "the drive service has ended");
  return decode_message(Bytes(bytes).first(static_cast<size_t>(size)));
}

class SocketLink final : public Link {
 public:
  SocketLink(io::FdWatcher& watcher, io::OwnedFd socket)
      : watcher_(watcher), socket_(std::move(socket)) {}

  void listen(Callback<void(Message)> heard, Callback<void()> closed) override {
    heard_ = std::make_shared<Callback<void(Message)>>(std::move(heard));
    closed_ = std::move(closed);
    if (!watch_) watch_ = watcher_.watch_readable(socket_.get(), [this] { receive(); });
  }

  void send(Message message) override {
    std::vector<int> descriptors;
    if (message.device)
      descriptors = static_cast<VfioPci&>(*message.device).descriptors(message.verb != Verb::back);
    if (!send_packet(socket_.get(), encode(message), descriptors))
      shutdown(socket_.get(), SHUT_RDWR);
  }

 private:
  // What cannot be understood is heard as a refusal.
  void receive() {
    std::vector<io::OwnedFd> descriptors;
    auto message = receive_packet(socket_.get(), descriptors);
    if (!message.ok() && message.error().code() == Code::transient) return;
    if (!message.ok() && message.error().code() == Code::closed) {
      watch_.reset();
      return closed_.call_once();
    }
    if (message.ok() && (message->verb == Verb::granted || message->verb == Verb::back)) {
      auto device = VfioPci::receive(watcher_, std::move(descriptors));
      if (device.ok())
        message->device = std::move(device).value();
      else
        message = std::move(device).error();
    }
    descriptors.clear();
    const auto running = heard_;  // the call may replace it, or destroy the link
    (*running)(message.ok() ? std::move(message).value()
                            : Message{.verb = Verb::refused,
                                      .code = Code::invalid,
                                      .text = message.error().message()});
  }

  io::FdWatcher& watcher_;
  io::OwnedFd socket_;
  std::shared_ptr<Callback<void(Message)>> heard_;
  Callback<void()> closed_;
  std::unique_ptr<io::FdWatch> watch_;
};

// Without the group only root may connect.
void open_to_group(const char* path) {
  group entry{}, *found = nullptr;
  std::vector<char> room(1 << 16);
  getgrnam_r("sp-direct", &entry, room.data(), room.size(), &found);
  const bool given = found != nullptr && chown(path, static_cast<uid_t>(-1), found->gr_gid) == 0;
  chmod(path, given ? 0660 : 0600);
}

}  // namespace

std::string service_folder() {
  const char* const folder = std::getenv("SP_DRIVES_DIR");
  return folder != nullptr && folder[0] != '\0' ? folder : "/run/sp/drives";
}

Result<std::unique_ptr<Link>> SocketDialer::dial() {
  SP_TRY(io::OwnedFd socket, connect_to(folder_));
  return std::unique_ptr<Link>(std::make_unique<SocketLink>(watcher_, std::move(socket)));
}

Result<std::unique_ptr<SocketListener>> SocketListener::open(io::Reactor& reactor,
                                                             io::FdWatcher& watcher,
                                                             const std::string& folder) {
  SP_TRY(const sockaddr_un address, socket_address(folder));
  std::error_code ignored;
  std::filesystem::create_directories(folder, ignored);
  auto listener = std::make_unique<SocketListener>(reactor, watcher);
  const std::string lock = folder + "/seats.lock";
  listener->lock_ = io::OwnedFd(::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (listener->lock_.get() < 0) return io::system_error(lock, "cannot be opened", errno);
  if (flock(listener->lock_.get(), LOCK_EX | LOCK_NB) != 0)
    return Error(Code::refused, "another sp-drive serve has the direct drives of " + folder);
  unlink(address.sun_path);
  listener->socket_ = io::OwnedFd(::socket(AF_UNIX, socket_kind, 0));
  const int fd = listener->socket_.get();
  if (fd < 0 || ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return io::system_error(address.sun_path, "bind", errno);
  open_to_group(address.sun_path);
  if (::listen(fd, SOMAXCONN) != 0) return io::system_error(address.sun_path, "listen", errno);
  return listener;
}

void SocketListener::listen(Callback<void(std::unique_ptr<Link>)> accepted) {
  accepted_ = std::move(accepted);
  watch();
}

void SocketListener::watch() {
  watch_ = watcher_.watch_readable(socket_.get(), [this] { accept_one(); });
}

void SocketListener::accept_one() {
  io::OwnedFd fd(accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (fd.get() >= 0) return accepted_(std::make_unique<SocketLink>(watcher_, std::move(fd)));
  if (errno == EAGAIN) return;
  // Out of descriptors, the socket would stay readable.
  timer_.arm(accept_pause, [this] { watch(); });
  watch_.reset();
}

Status call_service(const std::string& folder, Verb verb, const std::string& serial) {
  SP_TRY(const io::OwnedFd socket, connect_to(folder));
  if (!send_packet(socket.get(), encode({.verb = verb, .name = {serial}}), {}))
    return Error(Code::unreachable, "the drive service has ended");
  pollfd readable{socket.get(), POLLIN, 0};
  if (::poll(&readable, 1, call_patience_ms) != 1)
    return Error(Code::timed_out, "the drive service does not answer (journalctl -u sp-drive)");
  std::vector<io::OwnedFd> descriptors;
  SP_TRY(const Message answer, receive_packet(socket.get(), descriptors));
  return answer.verb == Verb::done ? Status() : Error(answer.code, answer.text);
}

}  // namespace sp::nvme

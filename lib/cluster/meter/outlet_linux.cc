#include "cluster/meter/outlet_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <map>

#include "platform/base/client_id.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/users_linux.h"

namespace sp::meter {

namespace {

constexpr int backlog = 32;
constexpr size_t readers_max = 16;  // beyond that the oldest one is dropped
constexpr uint8_t servers_max = 12;
constexpr io::Duration retry_pause = std::chrono::seconds(1);

struct SocketName {
  SocketName(ClusterId cluster, ServiceId service) {
    const std::string name = fmt::format("sp-stat-{:x}-{}-{}-{}", cluster, service.node,
                                         static_cast<int>(service.kind), service.instance);
    address.sun_family = AF_UNIX;
    name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  }
  const sockaddr* any() const { return reinterpret_cast<const sockaddr*>(&address); }
  sockaddr_un address{};
  socklen_t size = 0;
};

io::OwnedFd new_socket() {
  return io::OwnedFd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

uint64_t ns_of(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(time.tv_nsec);
}

// The second number of statm: proc(5).
uint64_t resident_bytes() {
  const io::OwnedFd file(::open("/proc/self/statm", O_RDONLY | O_CLOEXEC));
  char text[128] = {};
  if (::read(file.get(), text, sizeof text - 1) <= 0) return 0;
  const char* const blank = std::strchr(text, ' ');
  const uint64_t pages = blank == nullptr ? 0 : std::strtoull(blank, nullptr, 10);
  return pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

class SocketOutlet final : public Outlet {
 public:
  SocketOutlet(io::RealHost& real, SocketName name, Describe describe)
      : real_(real),
        name_(name),
        describe_(std::move(describe)),
        started_ms_(real.host().clock.wall_ms()),
        retry_(real.host().reactor) {
    listen();
  }

 private:
  struct Reading {
    io::OwnedFd socket;
    Writer answer;
    size_t sent = 0;
    std::unique_ptr<io::FdWatch> watch;
  };

  void listen() {
    if (listener_.get() < 0) {
      io::OwnedFd socket = new_socket();
      if (socket.get() < 0 || ::bind(socket.get(), name_.any(), name_.size) != 0 ||
          ::listen(socket.get(), backlog) != 0)
        return rest(errno);
      listener_ = std::move(socket);
    }
    watch_ = real_.watcher().watch_readable(listener_.get(), [this] { accept(); });
  }

  void rest(int error) {
    if (!std::exchange(warned_, true))
      real_.host().log.warning("sp-stat cannot ask this service", {{"why", std::strerror(error)}});
    watch_.reset();
    retry_.arm(retry_pause, [this] { listen(); });
  }

  void accept() {
    const uint64_t begun_ns = ns_of(CLOCK_THREAD_CPUTIME_ID);
    io::OwnedFd socket(accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (socket.get() < 0) {
      if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) rest(errno);
      return;
    }
    if (readings_.size() >= readers_max) readings_.erase(readings_.begin());
    const uint64_t id = ++reading_last_;
    Reading& reading = readings_[id];
    reading.socket = std::move(socket);
    reading.answer = encode(snapshot());
    spent_ns_ += ns_of(CLOCK_THREAD_CPUTIME_ID) - begun_ns;
    send_more(id);
  }

  Snapshot snapshot() const {
    Snapshot snapshot;
    describe_(snapshot);
    snapshot.service.started_ms = started_ms_;
    snapshot.service.cpu_ns = ns_of(CLOCK_PROCESS_CPUTIME_ID);
    snapshot.service.memory_bytes = resident_bytes();
    snapshot.service.snapshots_ns = spent_ns_;
    return snapshot;
  }

  void send_more(uint64_t id) {
    const uint64_t begun_ns = ns_of(CLOCK_THREAD_CPUTIME_ID);
    Reading& reading = readings_.at(id);
    const Bytes rest = reading.answer.view().subspan(reading.sent);
    const ssize_t sent = ::send(reading.socket.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    const bool is_over = sent < 0 ? errno != EAGAIN : static_cast<size_t>(sent) == rest.size();
    if (sent > 0) reading.sent += static_cast<size_t>(sent);
    if (is_over)
      readings_.erase(id);
    else if (!reading.watch)
      reading.watch =
          real_.watcher().watch_writable(reading.socket.get(), [this, id] { send_more(id); });
    spent_ns_ += ns_of(CLOCK_THREAD_CPUTIME_ID) - begun_ns;
  }

  io::RealHost& real_;
  const SocketName name_;
  const Describe describe_;
  const int64_t started_ms_;
  uint64_t spent_ns_ = 0, reading_last_ = 0;
  bool warned_ = false;
  io::Timer retry_;
  io::OwnedFd listener_;
  std::unique_ptr<io::FdWatch> watch_;
  std::map<uint64_t, Reading> readings_;
};

struct Asking {
  ServiceId service;
  io::OwnedFd socket;  // closed when all is read, or nothing will be
  std::string bytes;
};

bool is_trusted(const io::OwnedFd& socket, uid_t trusted) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         (peer.uid == 0 || peer.uid == geteuid() || peer.uid == trusted ||
          io::is_service_user(peer.uid));
}

void receive_more(Asking& asking) {
  char piece[1 << 16];
  while (asking.bytes.size() < snapshot_bytes_max) {
    const ssize_t size = ::read(asking.socket.get(), piece, sizeof piece);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0) break;
    asking.bytes.append(piece, static_cast<size_t>(size));
  }
  asking.socket = io::OwnedFd();
}

void receive_all(std::vector<Asking>& all, io::Duration patience) {
  const uint64_t until_ns = ns_of(CLOCK_MONOTONIC) + static_cast<uint64_t>(patience.count());
  for (;;) {
    std::vector<pollfd> open;
    for (Asking& asking : all) {
      if (asking.socket.get() >= 0) receive_more(asking);
      if (asking.socket.get() >= 0) open.push_back({asking.socket.get(), POLLIN, 0});
    }
    const uint64_t now_ns = ns_of(CLOCK_MONOTONIC);
    if (open.empty() || now_ns >= until_ns) return;
    ::poll(open.data(), open.size(), static_cast<int>((until_ns - now_ns) / 1'000'000 + 1));
  }
}

}  // namespace

std::unique_ptr<Outlet> Outlet::open(io::RealHost& real, ClusterId cluster, ServiceId service,
                                     Describe describe) {
  return std::make_unique<SocketOutlet>(real, SocketName(cluster, service), std::move(describe));
}

std::vector<ServiceId> possible_services(NodeId node) {
  std::vector<ServiceId> all{{ServiceKind::beacon, node, 1}};
  for (uint8_t instance = 1; instance <= servers_max; ++instance)
    all.push_back({ServiceKind::server, node, instance});
  for (uint8_t instance = 1; instance <= client_instance_max; ++instance)
    all.push_back({ServiceKind::client, node, instance});
  all.push_back({ServiceKind::mgmt, node, 1});
  return all;
}

std::vector<Answer> ask_services(ClusterId cluster, const std::vector<ServiceId>& services,
                                 uid_t trusted, io::Duration patience) {
  std::vector<Asking> all;
  for (const ServiceId service : services) {
    const SocketName name(cluster, service);
    io::OwnedFd socket = new_socket();
    if (::connect(socket.get(), name.any(), name.size) == 0) {
      if (is_trusted(socket, trusted)) all.push_back({service, std::move(socket), {}});
    } else if (errno == EAGAIN) {  // it has stood still for so long that its backlog is full
      all.push_back({service, io::OwnedFd(), {}});
    }
  }
  receive_all(all, patience);
  std::vector<Answer> answers;
  answers.reserve(all.size());
  for (const Asking& asking : all)
    answers.push_back({asking.service, decode_snapshot(as_bytes(asking.bytes))});
  return answers;
}

}  // namespace sp::meter

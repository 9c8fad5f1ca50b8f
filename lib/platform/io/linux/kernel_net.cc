#include "platform/io/linux/kernel_net.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "platform/io/linux/file_lock.h"
#include "platform/io/linux/socket_path.h"
#include "platform/io/near_end.h"
#include "platform/io/unhurried_sender.h"

namespace sp::io {

namespace {

struct SocketAddress {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6;
    sockaddr_un path;
  };
  socklen_t size = 0;
};

Result<SocketAddress> to_system(const Address& address) {
  SocketAddress out;
  std::memset(static_cast<void*>(&out), 0, sizeof out);
  if (address.host.starts_with('/')) {
    if (address.host.size() >= sizeof out.path.sun_path) {
      return Error(Code::invalid, fmt::format("{}: the path of a socket may have at most {} bytes",
                                              address.host, sizeof out.path.sun_path - 1));
    }
    out.path.sun_family = AF_UNIX;
    std::memcpy(out.path.sun_path, address.host.data(), address.host.size());
    out.size = sizeof out.path;
  } else if (inet_pton(AF_INET, address.host.c_str(), &out.v4.sin_addr) == 1) {
    out.v4.sin_family = AF_INET;
    out.v4.sin_port = htons(address.port);
    out.size = sizeof out.v4;
  } else if (inet_pton(AF_INET6, address.host.c_str(), &out.v6.sin6_addr) == 1) {
    out.v6.sin6_family = AF_INET6;
    out.v6.sin6_port = htons(address.port);
    out.size = sizeof out.v6;
  } else {
    return Error(
        Code::invalid,
        fmt::format("'{}' is neither an IP address nor the path of a socket", address.host));
  }
  return out;
}

Address from_system(const SocketAddress& address) {
  char text[INET6_ADDRSTRLEN] = {};
  if (address.any.sa_family == AF_INET) {
    inet_ntop(AF_INET, &address.v4.sin_addr, text, sizeof text);
    return {text, ntohs(address.v4.sin_port)};
  }
  if (address.any.sa_family == AF_INET6) {
    inet_ntop(AF_INET6, &address.v6.sin6_addr, text, sizeof text);
    return {text, ntohs(address.v6.sin6_port)};
  }
  return {};
}

bool set_option(int fd, int level, int name, int value) {
  return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

void set_origin(int fd, sa_family_t family, const Origin& origin) {
  if (origin.segment_bytes != 0) set_option(fd, IPPROTO_TCP, TCP_MAXSEG, origin.segment_bytes);
  if (origin.ip.empty()) return;
  const auto near = to_system({origin.ip, 0});
  if (!near.ok() || near->any.sa_family != family) return;
  // Otherwise each connection would take a port of its own from all other destinations.
  set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1);
  // If the host does not have the address, connect(2) chooses one.
  (void)bind(fd, &near->any, near->size);
}

Error stream_error(const Address& peer, int error_number) {
  switch (error_number) {
    case EPIPE:
    case ECONNRESET:
    case ECONNABORTED:
    case ENOTCONN:
    case ETIMEDOUT: return {Code::closed, peer.text() + ": " + std::strerror(error_number)};
    default: return {Code::io, peer.text() + ": " + std::strerror(error_number)};
  }
}

class KernelSocket final : public Socket, public NearEnd, public UnhurriedSender {
 public:
  KernelSocket(KernelReactor& reactor, OwnedFd fd, Address peer)
      : reactor_(reactor),
        fd_(std::move(fd)),
        peer_(std::move(peer)),
        receive_(&received, *this),
        send_(&sent, *this) {
    if (!peer_.host.starts_with('/')) set_option(fd_.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  }
  ~KernelSocket() override {
    KernelOperation* const operations[] = {&receive_, &send_};
    reactor_.abandon(operations);
  }

  void receive(MutableBytes into, Callback<void(Result<size_t>)> done) override;
  void send(std::span<const Bytes> parts, Callback<void(Status)> done) override;
  Address peer() const override { return peer_; }
  SegmentCounts segments() const override;
  void resend_early() override;
  void allow_late_end() override;
  void hurry() override { reactor_.expect_nothing_at_once(); }
  std::string near_ip() const override {
    SocketAddress near{};
    near.size = sizeof near.path;
    return getsockname(fd_.get(), &near.any, &near.size) == 0 ? from_system(near).host : "";
  }

 private:
  struct Operation : KernelOperation {
    Operation(Complete function, KernelSocket& the_socket)
        : KernelOperation(function), socket(the_socket) {}
    KernelSocket& socket;
  };
  static constexpr size_t parts_per_call_max = 1024;  // IOV_MAX
  // A guess at whether a send fits into the socket: a peer that answers usually also reads.
  static constexpr size_t unanswered_bytes_max = size_t{32} << 10;

  void submit_receive() { reactor_.start_receive(receive_, fd_.get(), receive_into_); }
  void submit_send();
  static void received(KernelOperation& operation);
  static void sent(KernelOperation& operation);
  void send_progress(size_t size);

  KernelReactor& reactor_;
  OwnedFd fd_;
  Address peer_;
  Operation receive_;
  Operation send_;
  MutableBytes receive_into_;
  Callback<void(Result<size_t>)> receive_done_;
  std::vector<iovec> parts_;
  size_t first_part_ = 0;
  size_t unanswered_bytes_ = 0;  // each send adds its size, and each receive takes half
  msghdr message_{};
  Callback<void(Status)> send_done_;
};

SegmentCounts KernelSocket::segments() const {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(fd_.get(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
  // A segment that the peer has received twice was late, and not lost.
  return {info.tcpi_data_segs_out, info.tcpi_total_retrans - info.tcpi_dsack_dups};
}

void KernelSocket::resend_early() {
  constexpr int rto_min_us = 45;  // TCP_RTO_MIN_US of Linux 6.15; older headers lack it
  // The kernel refuses less than two of its ticks, which may be 10 ms each.
  if (!set_option(fd_.get(), IPPROTO_TCP, rto_min_us, 5'000))
    set_option(fd_.get(), IPPROTO_TCP, rto_min_us, 20'000);
}

void KernelSocket::receive(MutableBytes into, Callback<void(Result<size_t>)> done) {
  SP_ASSERT_OP(into.size(), >, 0u);
  SP_ASSERT(!receive_done_);
  receive_into_ = into;
  receive_done_ = std::move(done);
  submit_receive();
}

void KernelSocket::received(KernelOperation& operation) {
  KernelSocket& self = static_cast<Operation&>(operation).socket;
  const int result = operation.result;
  if (result == -EINTR || result == -EAGAIN) return self.submit_receive();
  if (result < 0) return self.receive_done_.call_once(stream_error(self.peer_, -result));
  self.unanswered_bytes_ /= 2;
  self.receive_done_.call_once(static_cast<size_t>(result));
}

void KernelSocket::send(std::span<const Bytes> parts, Callback<void(Status)> done) {
  SP_ASSERT(!send_done_);
  send_done_ = std::move(done);
  parts_.clear();
  first_part_ = 0;
  for (const Bytes part : parts) {
    if (!part.empty()) parts_.push_back({const_cast<std::byte*>(part.data()), part.size()});
    unanswered_bytes_ += part.size();
  }
  if (parts_.empty())
    reactor_.complete_later(send_, 0);
  else
    submit_send();
}

void KernelSocket::allow_late_end() {
  if (send_.state == KernelOperation::State::in_kernel && unanswered_bytes_ <= unanswered_bytes_max)
    reactor_.expect_at_once();
}

void KernelSocket::submit_send() {
  message_.msg_iov = parts_.data() + first_part_;
  message_.msg_iovlen = std::min(parts_.size() - first_part_, parts_per_call_max);
  reactor_.start_send(send_, fd_.get(), message_);
}

void KernelSocket::send_progress(size_t size) {
  while (size > 0) {
    iovec& part = parts_[first_part_];
    const size_t step = std::min(size, part.iov_len);
    part.iov_base = static_cast<std::byte*>(part.iov_base) + step;
    part.iov_len -= step;
    size -= step;
    if (part.iov_len == 0) ++first_part_;
  }
}

void KernelSocket::sent(KernelOperation& operation) {
  KernelSocket& self = static_cast<Operation&>(operation).socket;
  const int result = operation.result;
  if (result == -EINTR || result == -EAGAIN) return self.submit_send();
  if (result < 0) return self.send_done_.call_once(stream_error(self.peer_, -result));
  self.send_progress(static_cast<size_t>(result));
  if (self.first_part_ < self.parts_.size()) return self.submit_send();
  self.send_done_.call_once(Status());
}

class KernelListener final : public Listener {
 public:
  using Accepted = Callback<void(std::unique_ptr<Socket>)>;
  KernelListener(KernelReactor& reactor, Log& log, OwnedFd fd, Address address, Accepted accepted)
      : reactor_(reactor),
        log_(log),
        fd_(std::move(fd)),
        address_(std::move(address)),
        accept_(*this),
        pause_(reactor),
        accepted_(std::make_shared<Accepted>(std::move(accepted))) {
    if (address_.host.starts_with('/')) lstat(address_.host.c_str(), &path_);
    arm();
  }
  ~KernelListener() override {
    KernelOperation* const operations[] = {&accept_};
    reactor_.abandon(operations);
    // Completed, and not yet handed out.
    if (accept_.result >= 0 && !accept_.handled) close(accept_.result);
    // Only our own: another may have taken the place.
    struct stat there {};
    if (S_ISSOCK(path_.st_mode) && lstat(address_.host.c_str(), &there) == 0 &&
        there.st_dev == path_.st_dev && there.st_ino == path_.st_ino)
      unlink(address_.host.c_str());
  }
  Address address() const override { return address_; }

 private:
  struct Operation : KernelOperation {
    explicit Operation(KernelListener& the_listener)
        : KernelOperation(&completed), listener(the_listener) {}
    KernelListener& listener;
    bool handled = true;
  };

  void arm() {
    peer_.size = sizeof(sockaddr_un);
    accept_.result = -EAGAIN;
    accept_.handled = false;
    reactor_.start_accept(accept_, fd_.get(), peer_.any, peer_.size);
  }
  static void completed(KernelOperation& operation);

  KernelReactor& reactor_;
  Log& log_;
  OwnedFd fd_;
  Address address_;
  struct stat path_ {};  // of a unix socket: its file
  Operation accept_;
  SocketAddress peer_{};
  Timer pause_;
  std::shared_ptr<Accepted> accepted_;  // outlives a listener that is destroyed inside it
};

void KernelListener::completed(KernelOperation& operation) {
  KernelListener& self = static_cast<Operation&>(operation).listener;
  static_cast<Operation&>(operation).handled = true;
  const int result = operation.result;
  if (result < 0) {
    const bool passing = result == -EINTR || result == -EAGAIN || result == -ECONNABORTED;
    if (passing) return self.arm();
    // accept(2) names many, and none of them ends a listener. Out of descriptors or memory:
    // connections wait in the backlog until there are some again.
    constexpr auto pause = std::chrono::milliseconds(100);
    self.log_.warning("cannot accept, trying again",
                      {{"address", self.address_.text()}, {"why", std::strerror(-result)}});
    return self.pause_.arm(pause, [&self] { self.arm(); });
  }
  Address peer = self.address_.host.starts_with('/') ? self.address_ : from_system(self.peer_);
  auto socket = std::make_unique<KernelSocket>(self.reactor_, OwnedFd(result), std::move(peer));
  const auto accepted = self.accepted_;
  self.arm();
  (*accepted)(std::move(socket));
}

class KernelAttempt final : public Net::Attempt {
 public:
  using Done = Callback<void(Result<std::unique_ptr<Socket>>)>;
  KernelAttempt(KernelReactor& reactor, Address address, Done done)
      : reactor_(reactor),
        address_(std::move(address)),
        connect_(*this),
        timer_(reactor),
        done_(std::move(done)) {}
  ~KernelAttempt() override { abandon(); }

  void start(const Origin& origin, Duration timeout) {
    auto target = to_system(address_);
    if (!target.ok()) return fail_later(std::move(target).error());
    target_ = *target;
    fd_ = OwnedFd(socket(target_.any.sa_family, SOCK_STREAM | reactor_.socket_flags(), 0));
    if (fd_.get() < 0)
      return fail_later({Code::io, address_.text() + ": no socket: " + std::strerror(errno)});
    if (target_.any.sa_family != AF_UNIX) set_origin(fd_.get(), target_.any.sa_family, origin);
    reactor_.start_connect(connect_, fd_.get(), target_.any, target_.size);
    timer_.arm(timeout, [this] {
      done_.call_once(Error(Code::timed_out, address_.text() + ": connecting timed out"));
    });
  }

 private:
  struct Operation : KernelOperation {
    explicit Operation(KernelAttempt& the_attempt)
        : KernelOperation(&completed), attempt(the_attempt) {}
    KernelAttempt& attempt;
  };
  void abandon() {
    KernelOperation* const operations[] = {&connect_};
    reactor_.abandon(operations);
  }
  void fail_later(Error error) {
    early_error_ = std::make_unique<Error>(std::move(error));
    reactor_.complete_later(connect_, -EINVAL);
  }
  static void completed(KernelOperation& operation) {
    KernelAttempt& self = static_cast<Operation&>(operation).attempt;
    self.timer_.cancel();
    if (!self.done_) return;  // timed out before
    self.done_.call_once(self.outcome(operation.result));
  }
  Result<std::unique_ptr<Socket>> outcome(int result) {
    if (early_error_) return std::move(*early_error_);
    if (result == 0) {
      abandon();  // the descriptor gets another owner
      return std::unique_ptr<Socket>(
          std::make_unique<KernelSocket>(reactor_, std::move(fd_), address_));
    }
    const std::string why = address_.text() + ": " + std::strerror(-result);
    switch (-result) {
      case ECONNREFUSED:
      case ECONNRESET:
      case ENETUNREACH:
      case EHOSTUNREACH:
      case ENETDOWN:
      case EHOSTDOWN:
      case ENOENT:  // no such unix socket
      case EAGAIN: return Error(Code::unreachable, why);
      case ETIMEDOUT: return Error(Code::timed_out, why);
      case EACCES:
      case EPERM: return Error(Code::not_authorised, why);
      default: return Error(Code::io, why);
    }
  }

  KernelReactor& reactor_;
  Address address_;
  SocketAddress target_{};
  OwnedFd fd_;
  Operation connect_;
  Timer timer_;
  std::unique_ptr<Error> early_error_;
  Done done_;
};

}  // namespace

Result<std::unique_ptr<Listener>> KernelNet::listen(
    const Address& address, Callback<void(std::unique_ptr<Socket>)> accepted) {
  return open_listener(address, false, std::move(accepted));
}

Result<std::unique_ptr<Listener>> KernelNet::listen_ahead(
    const Address& address, Callback<void(std::unique_ptr<Socket>)> accepted) {
  return open_listener(address, true, std::move(accepted));
}

Result<std::unique_ptr<Listener>> KernelNet::open_listener(
    const Address& address, bool is_ahead, Callback<void(std::unique_ptr<Socket>)> accepted) {
  SP_TRY(SocketAddress bound, to_system(address));
  const bool is_unix = bound.any.sa_family == AF_UNIX;
  OwnedFd fd(socket(bound.any.sa_family, SOCK_STREAM | reactor_.socket_flags(), 0));
  const auto failed = [&](std::string_view what) {
    const int number = errno;
    Code code = Code::io;
    if (number == EADDRINUSE)
      code = Code::exists;
    else if (number == EADDRNOTAVAIL || number == ENOENT || number == ENOTDIR)
      code = Code::invalid;
    else if (number == EACCES || number == EPERM)
      code = Code::not_authorised;
    return Error(code, fmt::format("{}: {}: {}", address.text(), what, std::strerror(number)));
  };
  if (fd.get() < 0) return failed("socket");
  if (!is_unix) set_option(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (is_ahead) set_option(fd.get(), IPPROTO_IP, IP_FREEBIND, 1);  // also for IPv6
  int result = bind(fd.get(), &bound.any, bound.size);
  if (result != 0 && errno == EADDRINUSE && is_unix) {
    SP_CHECK(clear_socket_path(address.host));
    result = bind(fd.get(), &bound.any, bound.size);
  }
  if (result != 0) return failed("bind");
  constexpr int backlog = 1024;
  if (::listen(fd.get(), backlog) != 0) return failed("listen");
  Address actual = address;
  if (!is_unix) {
    if (getsockname(fd.get(), &bound.any, &bound.size) != 0) return failed("getsockname");
    actual = from_system(bound);
  }
  return std::unique_ptr<Listener>(std::make_unique<KernelListener>(
      reactor_, log_, std::move(fd), std::move(actual), std::move(accepted)));
}

std::unique_ptr<Net::Attempt> KernelNet::connect(
    const Address& address, Duration timeout,
    Callback<void(Result<std::unique_ptr<Socket>>)> done) {
  return connect_from({}, address, timeout, std::move(done));
}

std::unique_ptr<Net::Attempt> KernelNet::connect_from(
    const Origin& origin, const Address& address, Duration timeout,
    Callback<void(Result<std::unique_ptr<Socket>>)> done) {
  auto attempt = std::make_unique<KernelAttempt>(reactor_, address, std::move(done));
  attempt->start(origin, timeout);
  return attempt;
}

}  // namespace sp::io

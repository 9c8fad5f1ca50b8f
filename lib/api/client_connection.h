// ClientConnection: one connection of an HttpCall. cpp-httplib writes the request and parses the
// answer, and a Channel carries the bytes.
// Thread rule: one thread at a time, which blocks. Any thread may call interrupt().
#pragma once
#include <atomic>

#include "api/client_transport.h"
#include "api/http_channel.h"
#include "platform/os/os_linux.h"

namespace sp::api {

// The value of the header Authorization for a password (RFC 7617).
std::string basic_authorization(const std::string& user, const std::string& password);

class ClientConnection {
 public:
  explicit ClientConnection(os::Fd socket)
      : socket_(std::move(socket)), channel_(socket_.number()) {}

  // Outcome::answered means success.
  HttpAnswer::Outcome await_connection(std::chrono::milliseconds patience);
  HttpAnswer::Outcome shake_hands(const Identity* own, const HttpQuestion& question);
  HttpAnswer ask(const io::Address& address, const HttpQuestion& question);
  void interrupt();

  // The peer has not closed it, and is not about to.
  bool is_reusable(const HttpQuestion& question) const;
  const Channel& channel() const { return channel_; }

 private:
  const os::Fd socket_;
  Channel channel_;
  // The start of the last request. Empty: the connection takes no further one.
  std::optional<std::chrono::steady_clock::time_point> asked_at_;
  std::atomic<bool> is_interrupted_ = false;
};

}  // namespace sp::api

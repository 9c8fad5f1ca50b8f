// HttpLobby: where the connections of an HttpServer are while no thread works for them: before a
// request has come with all of its head, between requests, and until the client has read the last
// answer. So slow and silent clients hold no thread, and what is read before anybody has looked at
// a token is bounded: http_connections_max times
// http_head_bytes_max.
// A head that is too large, or too slow, is answered here (414, 431, 408).
// The handshake of TLS happens here too, and counts as a part of the first head.
//
// Who has waited longest for its own request gives way when there are too many. Errors of accept(2)
// do not end it, see HttpLobby::Ended. Thread rule: a thread of its own; next() and back() are for
// the threads that serve.
#pragma once
#include <sys/socket.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "api/http_channel.h"
#include "platform/base/result.h"

namespace sp::api {

constexpr size_t http_connections_max = 1024;
constexpr size_t http_line_bytes_max = 8192;       // of a request, and each of its headers
constexpr size_t http_head_bytes_max = 64u << 10;  // all of them

// A connection. It belongs to the lobby, or to the thread that serves it.
struct HttpVisitor {
  explicit HttpVisitor(int socket_in) : socket(socket_in) {}
  ~HttpVisitor();
  HttpVisitor(const HttpVisitor&) = delete;
  HttpVisitor& operator=(const HttpVisitor&) = delete;

  enum class State { idle, sending_head, leaving };
  const int socket;
  Channel channel{socket};
  bool has_spoken = false;  // its first byte has decided between TLS and clear text
  // From accept(2), because getpeername(2) fails after the client has reset the connection.
  sockaddr_storage peer{};
  socklen_t peer_size = sizeof(peer);
  std::string received;  // and not consumed yet
  size_t searched = 0;   // of it, without an end of the head
  State state = State::idle;
  std::chrono::steady_clock::time_point since, deadline;
};

struct HttpTls {
  std::shared_ptr<Keyring> keyring;  // null: only clear text
  bool refuses_clear = false;
};

class HttpLobby {
 public:
  // Nobody can connect any more: the listening socket is broken, or no connection was accepted for
  // `patience` though there are some. Called once, on the lobby's thread.
  using Ended = std::function<void(Error)>;

  // Takes over `listener`. A connection is closed at the latest `leaving_max` after its last
  // answer, even if the client still sends.
  HttpLobby(int listener, std::chrono::milliseconds patience, Ended ended,
            std::chrono::milliseconds leaving_max = std::chrono::seconds(10), HttpTls tls = {});
  ~HttpLobby();  // after all threads that serve have ended
  HttpLobby(const HttpLobby&) = delete;
  HttpLobby& operator=(const HttpLobby&) = delete;

  // Waits for a connection with the whole head of a request; null: the lobby closes.
  std::unique_ptr<HttpVisitor> next();
  // After an answer. `stays`: further requests may come.
  void back(std::unique_ptr<HttpVisitor> visitor, bool stays);
  // Whole requests wait for a thread, or the lobby closes.
  bool needs_threads();
  // No more requests: next() returns null, and reading from connections that are served ends.
  void close();

 private:
  using Clock = std::chrono::steady_clock;
  enum class Fate { waits, ready, gone };
  void run();
  void wake() const;
  void take_back();
  void accept_all();
  void cannot_accept(int error);
  bool make_room();
  void look_at_waiting(const std::vector<short>& events);
  Fate advance(HttpVisitor& visitor, bool readable);
  Fate receive(HttpVisitor& visitor);
  Fate refuse(HttpVisitor& visitor, int status, std::string_view reason,
              std::string_view description);
  void leave(HttpVisitor& visitor);
  int wait_ms() const;

  int listener_;
  const std::chrono::milliseconds patience_, leaving_max_;
  Ended ended_;
  const HttpTls tls_;
  int wake_;                                           // an eventfd
  std::vector<std::unique_ptr<HttpVisitor>> waiting_;  // of the lobby's thread, as what follows
  Clock::time_point accept_after_;                     // a pause after an error
  std::optional<Clock::time_point> failing_since_;

  std::mutex mutex_;
  std::condition_variable some_ready_;
  std::deque<std::unique_ptr<HttpVisitor>> ready_, returned_;
  std::set<int> served_;  // sockets that threads work for
  bool closing_ = false;
  std::thread thread_;
};

}  // namespace sp::api

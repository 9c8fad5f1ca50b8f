// Detour: one end of a byte stream that goes through a server, for a service that cannot reach
// another server itself, though that one can: a cable, a switch or a firewall rule between the two
// is broken. The stream is carried by messages of the connection to the server on the way
// (detour_open to detour_closed, sp-protocol(7)); whoever opens it makes a whole Connection over
// it, so both ends prove the cluster key to each other as always, and the server on the way only
// hands on bytes.
//
// The owner of the carrying connection passes on the messages that have the stream's number, and
// says when that connection is gone. At most limits::detour_window_bytes are on their way in one
// direction. Thread rule: one reactor.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/wire/message.h"
#include "platform/base/ids.h"
#include "platform/io/host.h"

namespace sp::wire {

struct DetourOpen {
  ServiceId to;  // a server
};
struct DetourTaken {  // so many bytes have left the stream at the other end
  uint32_t bytes = 0;
};
struct DetourClosed {
  std::string text;  // why, for people
};

constexpr bool is_of_detour(MessageType type) {
  return type >= MessageType::detour_open && type <= MessageType::detour_closed;
}

class Detour : public std::enable_shared_from_this<Detour> {
 public:
  using Say = std::function<void(Message)>;  // over the connection that carries it, if that is left
  Detour(io::Host& host, uint64_t number, io::Address peer, Say say)
      : host_(host), number_(number), peer_(std::move(peer)), say_(std::move(say)) {}

  // The stream as a socket. Once; destroying it closes the stream and tells the other end.
  std::unique_ptr<io::Socket> socket();
  void take(const Message& message);  // bytes, taken or closed
  void end(Error why);                // nothing more comes or can be sent

 private:
  class Socket;
  void receive(MutableBytes into, Callback<void(Result<size_t>)> done);
  void send(std::span<const Bytes> parts, Callback<void(Status)> done);
  void close();
  void deliver();
  void pump();
  void turn(void (Detour::*work)());
  void say(MessageType type, std::vector<std::byte> body, Buffer data = {});

  io::Host& host_;
  uint64_t number_;
  io::Address peer_;
  Say say_;
  bool closed_ = false;        // from here
  std::optional<Error> over_;  // from there
  std::deque<Buffer> arrived_;
  size_t taken_ = 0;          // of the first of them
  size_t arrived_bytes_ = 0;  // of all
  MutableBytes into_;
  Callback<void(Result<size_t>)> received_;
  std::deque<Bytes> parts_;  // still to be sent
  size_t on_their_way_ = 0;
  Callback<void(Status)> sent_;
};

}  // namespace sp::wire

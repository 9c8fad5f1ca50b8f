// Connections over a real io_uring: what only the kernel sees of their memory.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "cluster/wire/connection.h"
#include "cluster/wire/frame.h"
#include "cluster/wire/handshake.h"
#include "platform/base/spoil.h"
#include "platform/io/linux/real_host.h"

using namespace sp;
using namespace sp::wire;
using namespace std::chrono_literals;

namespace {

// Speaks the protocol over a bare socket, and keeps every byte that comes.
struct BarePeer {
  BarePeer(std::unique_ptr<io::Socket> taken, const ClusterKey& key, const Identity& self,
           io::Random& random)
      : handshake(key, self, true, random), socket(std::move(taken)) {
    const Bytes hello[] = {handshake.hello()};
    socket->send(hello, [](Status) {});
    receive();
  }
  void receive() {
    socket->receive(piece, [this](Result<size_t> size) {
      if (!size.ok() || *size == 0) {
        ended = true;
        return;
      }
      received.insert(received.end(), piece.begin(), piece.begin() + static_cast<ptrdiff_t>(*size));
      if (!greeted && received.size() >= sizeof(Hello)) {
        greeted = true;
        CHECK(handshake.take_hello(Bytes(received).first(sizeof(Hello))).ok());
        const Bytes proof[] = {handshake.proof()};
        socket->send(proof, [](Status) {});
      }
      receive();
    });
  }

  Handshake handshake;
  std::vector<std::byte> piece = std::vector<std::byte>(64 << 10);
  std::vector<std::byte> received;
  bool greeted = false, ended = false;
  std::unique_ptr<io::Socket> socket;
};

Message numbered(uint64_t number) {
  Message message{MessageType::prepare, number, std::vector<std::byte>(3000 + number * 500), {}};
  std::ranges::fill(message.body, static_cast<std::byte>(number));
  message.data = Buffer::allocate(32 << 10);
  std::memset(message.data.data(), static_cast<int>(0x80 + number), message.data.size());
  return message;
}

constexpr uint64_t message_count = 8;

// All that a whole connection says after its Hello and proof.
std::vector<std::byte> all_frames() {
  std::vector<std::byte> out;
  const auto append = [&out](Bytes bytes) { out.insert(out.end(), bytes.begin(), bytes.end()); };
  for (uint64_t number = 0; number < message_count; ++number) {
    const Message message = numbered(number);
    const FrameHeader header =
        frame_header(message, number, protocol_newest, {.is_watched = number + 1 == message_count});
    append(struct_bytes(header));
    append(message.body);
    append(message.data.bytes());
  }
  return out;
}

}  // namespace

TEST_CASE("a peer receives nothing that was not said, whenever the connection is destroyed") {
  spoil_freed_buffers();
  const std::vector<std::byte> frames = all_frames();
  size_t proofs = 0, whole = 0;
  bool idle = false;
  for (int turns = 0; !idle; ++turns) {
    CAPTURE(turns);
    io::RealHostOptions quiet;
    quiet.log_sink = [](LogLevel, std::string_view) {};
    auto made = io::RealHost::create(quiet);
    REQUIRE(made.ok());
    io::RealHost& real = **made;
    io::Host& host = real.host();
    ClusterKey key;
    key.bytes.fill(std::byte{7});
    const Identity speaker{0xc1, 1, {ServiceKind::server, 1, 1}, 1001, {}};
    const Identity listener_self{0xc1, 1, {ServiceKind::server, 2, 1}, 1002, {}};

    std::unique_ptr<BarePeer> peer;
    std::unique_ptr<Connection> connection;
    auto listener = host.net.listen({"127.0.0.1", 0}, [&](std::unique_ptr<io::Socket> socket) {
      peer = std::make_unique<BarePeer>(std::move(socket), key, listener_self, host.random);
    });
    REQUIRE(listener.ok());
    auto attempt = host.net.connect(
        (*listener)->address(), 5s, [&](Result<std::unique_ptr<io::Socket>> socket) {
          REQUIRE(socket.ok());
          Connection::Events events;
          events.ready = [&](const Identity&) {
            for (uint64_t number = 0; number < message_count; ++number)
              connection->send(numbered(number));
          };
          connection = Connection::start(host, std::move(socket).value(), key, speaker, false,
                                         std::move(events));
        });
    int left = turns;
    REQUIRE(real.run_until([&] { return connection != nullptr; }, 5s));
    idle = !real.run_until([&] { return left-- <= 0; }, 200ms);  // all was said
    connection.reset();
    // What was freed is used again.
    std::vector<std::vector<std::byte>> others;
    for (size_t size = 16; size < 256 << 10; size = size * 3 / 2)
      others.emplace_back(size, std::byte{0xee});
    REQUIRE(real.run_until([&] { return peer != nullptr && peer->ended; }, 5s));

    Bytes got = peer->received;
    if (got.size() <= sizeof(Hello)) continue;
    got = got.subspan(sizeof(Hello));
    CHECK(got.size() >= sizeof(Digest256));
    CHECK(peer->handshake.take_proof(got.first(sizeof(Digest256))).ok());
    ++proofs;
    got = got.subspan(sizeof(Digest256));
    CHECK(got.size() <= frames.size());
    CHECK(std::ranges::equal(got, Bytes(frames).first(got.size())));
    whole += got.size() == frames.size() ? 1 : 0;
  }
  // It was destroyed at all moments that matter.
  CHECK(proofs > whole);
  CHECK(whole > 0);
}

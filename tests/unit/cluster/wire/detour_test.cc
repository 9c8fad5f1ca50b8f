// A stream through a server: what goes in at one end comes out at the other, in order and bounded.
#include "cluster/wire/detour.h"

#include <doctest/doctest.h>

#include <numeric>

#include "platform/base/limits.h"
#include "platform/io/sim/world.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

// Two ends whose messages take a moment to the other one.
struct Ends {
  io::SimWorld world{5, {}};
  io::SimHost& host = world.add_host("ends", "10.0.0.1");
  size_t on_the_way = 0, most_on_the_way = 0;
  std::shared_ptr<wire::Detour> a = make(b), b = make(a);
  std::unique_ptr<io::Socket> a_socket = a->socket(), b_socket = b->socket();

  std::shared_ptr<wire::Detour> make(std::shared_ptr<wire::Detour>& other) {
    return std::make_shared<wire::Detour>(
        host.host(), 7, io::Address{"10.0.0.2", 4100}, [this, &other](wire::Message message) {
          CHECK_EQ(message.request, 7);
          const size_t size = message.data ? message.data.size() : 0;
          if (message.type == wire::MessageType::detour_taken)
            on_the_way -= wire::decode<wire::DetourTaken>(message.body)->bytes;
          on_the_way += size;
          most_on_the_way = std::max(most_on_the_way, on_the_way);
          auto box = std::make_shared<wire::Message>(std::move(message));
          world.at(1ms, [&other, box] { other->take(*box); });
        });
  }
};

std::vector<std::byte> numbers(size_t size) {
  std::vector<std::byte> bytes(size);
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<std::byte>(i * 7 + i / 251);
  return bytes;
}

}  // namespace

TEST_CASE("a detour hands on a long stream in order, a bounded part at a time") {
  Ends ends;
  const auto sent = numbers(5'000'001);
  std::vector<std::byte> got, piece(100'000);
  const std::vector<Bytes> parts{Bytes(sent).first(1), Bytes(sent).subspan(1, 0),
                                 Bytes(sent).subspan(1, 2'000'000), Bytes(sent).subspan(2'000'001)};
  bool is_sent = false;
  ends.a_socket->send(parts, [&](const Status& status) { is_sent = status.ok(); });
  CHECK_FALSE(is_sent);
  ends.world.run_for(100ms);  // nobody takes anything yet
  CHECK_FALSE(is_sent);
  std::function<void()> receive = [&] {
    ends.b_socket->receive(piece, [&](const Result<size_t>& size) {
      REQUIRE(size.ok());
      got.insert(got.end(), piece.begin(), piece.begin() + static_cast<ptrdiff_t>(*size));
      receive();
    });
  };
  receive();
  REQUIRE(ends.world.run_until([&] { return got.size() == sent.size() && is_sent; }, 10s));
  CHECK(got == sent);
  CHECK_LE(ends.most_on_the_way, limits::detour_window_bytes);
}

TEST_CASE("a detour that one end closes ends at the other, after what was sent") {
  Ends ends;
  const auto sent = numbers(1000);
  const Bytes part(sent);
  ends.a_socket->send({&part, 1}, [&](const Status& status) {
    CHECK(status.ok());
    ends.a_socket.reset();
  });
  ends.world.run_for(100ms);
  std::vector<std::byte> got(2000);
  size_t size = 0;
  std::string why;
  ends.b_socket->receive(got, [&](const Result<size_t>& result) { size = *result; });
  ends.world.run_for(10ms);
  CHECK_EQ(size, 1000);
  ends.b_socket->receive(got, [&](const Result<size_t>& result) {
    REQUIRE_FALSE(result.ok());
    why = result.error().message();
  });
  ends.world.run_for(10ms);
  CHECK_EQ(why, "the other end closed it");
}

TEST_CASE(
    "a detour believes no end that sends more than there is room for, or takes more than came") {
  Ends ends;
  std::vector<std::byte> into(10);
  std::string why;
  ends.b_socket->receive(into, [&](const Result<size_t>& result) {
    if (!result.ok()) why = result.error().message();
  });
  wire::Message message;
  SUBCASE("taken") {
    message.type = wire::MessageType::detour_taken;
    message.body = encode(wire::DetourTaken{1});
    ends.b->take(message);
  }
  SUBCASE("no sense") {
    message.type = wire::MessageType::detour_taken;
    ends.b->take(message);
  }
  SUBCASE("bytes") {
    message.type = wire::MessageType::detour_bytes;
    message.data = Buffer::zeroed(limits::detour_window_bytes + 4096);
    ends.b->take(message);
  }
  ends.world.run_for(10ms);
  CHECK_NE(why, "");
}

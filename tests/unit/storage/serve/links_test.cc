// Connections between two servers, over which both ask.
#include "storage/serve/links.h"

#include <doctest/doctest.h>

#include "platform/base/limits.h"
#include "platform/io/sim/world.h"
#include "storage/serve/peers.h"

using namespace sp;
using namespace std::chrono_literals;

namespace {

using wire::MessageType;

// A server that knows nothing but its connections, and notes what it is asked.
struct Talker {
  Talker(io::SimWorld& world, NodeId node) : Talker(world, node, node) {}
  Talker(io::SimWorld& world, NodeId node, uint64_t start_id)
      : ip("10.0.0." + std::to_string(start_id)),
        host(world.add_host("serve." + std::to_string(start_id), ip)),
        self{ServiceKind::server, node, 1},
        links(host.host(), wire::ClusterKey{}, {1, 1, self, start_id}),
        peers(host.host(), links, self) {
    links.is_named_by_map = [this](const wire::Identity& process) {
      return process.start_id == named_start;
    };
    links.on_ready = [this](const serve::Links::Peer& peer) {
      ready.push_back(peer.link);
      peers.link_ready(peer);
    };
    links.on_message = [this](const serve::Links::Peer& from, wire::Message message) {
      if (wire::is_reply(message.type)) return peers.received(from, std::move(message));
      asked.emplace_back(message.type, message.request);
    };
    links.on_closed = [this](uint64_t link, const Error& why) {
      std::erase(ready, link);
      peers.link_closed(link, why);
    };
    REQUIRE(links.listen({ip, 4100}).ok());
  }
  void knows(const Talker& other) {
    peers.set_address(other.self, other.ip + ":4100", other.self.node);
  }
  void say(uint64_t link, MessageType type, uint64_t request = 0) {
    wire::Message message;
    message.type = type;
    message.request = request;
    links.send(link, std::move(message));
  }
  std::string ip;
  io::SimHost& host;
  ServiceId self;
  serve::Links links;
  serve::Peers peers;
  uint64_t named_start = 0;
  std::vector<uint64_t> ready;
  std::vector<std::pair<MessageType, uint64_t>> asked;
};

struct Pair {
  io::SimWorld world{3, {}};
  Talker a{world, 1}, b{world, 2};
  Pair() { a.knows(b), b.knows(a); }
};

}  // namespace

TEST_CASE("two servers share one connection, whoever asks first") {
  Pair pair;
  size_t answered = 0;
  const auto reply = [&](const Result<wire::Message>& answer) { answered += answer.ok() ? 1 : 0; };
  SUBCASE("the one with the lower id") {
    pair.a.peers.request(pair.b.self, MessageType::ask_space, {}, {}, reply);
    pair.world.run_for(100ms);
    pair.b.peers.request(pair.a.self, MessageType::ask_space, {}, {}, reply);
  }
  SUBCASE("both") {
    pair.b.peers.request(pair.a.self, MessageType::ask_space, {}, {}, reply);
    pair.a.peers.request(pair.b.self, MessageType::ask_space, {}, {}, reply);
  }
  pair.world.run_for(100ms);
  REQUIRE_EQ(pair.a.asked.size(), 1);
  REQUIRE_EQ(pair.b.asked.size(), 1);
  CHECK_EQ(pair.a.ready.size(), 1);
  pair.a.say(pair.a.ready[0], MessageType::ask_space_reply, pair.a.asked[0].second);
  pair.b.say(pair.b.ready[0], MessageType::ask_space_reply, pair.b.asked[0].second);
  pair.world.run_for(100ms);
  CHECK_EQ(answered, 2);
}

// It was sent before newer ones, and the network kept it: an epoch that began so once more would
// take away what was acknowledged since.
TEST_CASE("what comes late over a connection that its sender has left is not heard") {
  Pair pair;
  Talker &a = pair.a, &b = pair.b;
  b.peers.want(a.self);
  pair.world.run_for(100ms);
  REQUIRE_EQ(a.ready.size(), 1);
  const uint64_t first = a.ready[0];
  a.links.speak_over(first);
  a.say(first, MessageType::begin_epoch, 1);
  auto attempt =
      a.host.host().net.connect({b.ip, 4100}, 1s, [&](Result<std::unique_ptr<io::Socket>> socket) {
        REQUIRE(socket.ok());
        a.links.add(std::move(socket).value());
      });
  pair.world.run_for(100ms);
  REQUIRE_EQ(a.ready.size(), 2);
  a.links.speak_over(a.ready[1]);
  a.say(a.ready[1], MessageType::prepare, 2);
  pair.world.run_for(100ms);
  a.say(first, MessageType::begin_epoch, 3);
  a.say(first, MessageType::speaks_here, 1);  // that, too, was late
  a.say(first, MessageType::begin_epoch, 4);
  a.say(a.ready[1], MessageType::prepare, 5);
  pair.world.run_for(100ms);
  std::vector<uint64_t> heard;
  for (const auto& [type, request] : b.asked) heard.push_back(request);
  CHECK(heard == std::vector<uint64_t>{1, 2, 5});
}

TEST_CASE("a late message of a server's last process does not silence the new one for ever") {
  Pair pair;
  Talker &dead = pair.a, &b = pair.b;
  b.peers.want(dead.self);
  pair.world.run_for(100ms);
  REQUIRE_EQ(dead.ready.size(), 1);

  Talker living(pair.world, dead.self.node, 7);
  living.knows(b);
  const auto is_heard = [&] {
    b.asked.clear();
    living.peers.request(b.self, MessageType::ask_space, {}, {},
                         [](const Result<wire::Message>&) {});
    pair.world.run_for(500ms);
    return !b.asked.empty();
  };
  REQUIRE(is_heard());
  dead.links.speak_over(dead.ready[0]);  // the network has kept this
  pair.world.run_for(100ms);
  is_heard();  // this request may be lost
  CHECK(is_heard());
}

TEST_CASE("what a process has abandoned is not heard after its successor has spoken") {
  Pair pair;
  Talker &dead = pair.a, &b = pair.b;
  b.peers.want(dead.self);
  pair.world.run_for(100ms);
  REQUIRE_EQ(dead.ready.size(), 1);
  const uint64_t abandoned = dead.ready[0];
  const auto attempt = dead.host.host().net.connect(
      {b.ip, 4100}, 1s, [&](auto socket) { dead.links.add(std::move(socket).value()); });
  pair.world.run_for(100ms);
  REQUIRE_EQ(dead.ready.size(), 2);
  dead.say(dead.ready[1], MessageType::speaks_here, 20);
  pair.world.run_for(100ms);

  Talker living(pair.world, dead.self.node, 7);
  living.knows(b);
  living.peers.request(b.self, MessageType::ask_space, {}, {}, [](const Result<wire::Message>&) {});
  pair.world.run_for(100ms);
  dead.say(abandoned, MessageType::speaks_here, 19);  // the network has kept these
  dead.say(abandoned, MessageType::begin_epoch, 1);
  pair.world.run_for(100ms);
  REQUIRE_EQ(b.asked.size(), 1);
  CHECK(b.asked[0].first == MessageType::ask_space);
}

TEST_CASE("requests that a server leaves unanswered end, and its connection only if it is silent") {
  Pair pair;
  Talker &a = pair.a, &b = pair.b;
  size_t given_up = 0;
  a.peers.request(b.self, MessageType::prepare, {}, {}, [&](const Result<wire::Message>& answer) {
    REQUIRE_FALSE(answer.ok());
    CHECK(answer.error().code() == Code::timed_out);
    ++given_up;
  });
  bool talks = false;
  SUBCASE("it asks things itself") {
    talks = true;
    b.peers.want(a.self);
  }
  SUBCASE("it says nothing") {}
  pair.world.run_for(100ms);
  REQUIRE_EQ(a.ready.size(), 1);
  const uint64_t first = a.ready[0];
  for (int i = 0; i < 30; ++i) {
    pair.world.run_for(limits::copy_timeout / 10);
    if (talks) b.peers.send(a.self, MessageType::decided, {});
    if (i > 0 && talks) CHECK(a.peers.ready(b.self));
    a.peers.tick();
  }
  CHECK_EQ(given_up, 1);
  REQUIRE_EQ(a.ready.size(), 1);
  CHECK_EQ(a.ready[0] == first, talks);
}

// A service gives a connection up whose handshake hangs, and asks again over another one.
TEST_CASE("a connection that is ready after a newer one does not take its place") {
  Pair pair;
  Talker &a = pair.a, &b = pair.b;
  std::vector<std::unique_ptr<io::Net::Attempt>> attempts;
  const auto dial = [&](bool held) {
    attempts.push_back(a.host.host().net.connect(
        {b.ip, 4100}, 1s, [&, held](Result<std::unique_ptr<io::Socket>> socket) {
          REQUIRE(socket.ok());
          if (held) pair.world.net().hold_connections(a.ip, b.ip, 300ms);
          a.links.add(std::move(socket).value());
        }));
    pair.world.run_for(100ms);
  };
  dial(true);
  CHECK(b.ready.empty());
  dial(false);
  REQUIRE_EQ(b.ready.size(), 1);
  const uint64_t newer = b.ready[0];
  pair.world.run_for(500ms);
  CHECK(b.ready == std::vector<uint64_t>{newer});
}

TEST_CASE("a client has one connection for each lane and its next process closes them all") {
  Pair pair;
  io::Host& host = pair.world.add_host("client", "10.0.0.9").host();
  std::vector<std::unique_ptr<wire::Connection>> connections;
  const auto open_after_connecting = [&](uint64_t start_id, uint8_t lane) {
    const wire::Identity self{1, 1, {ServiceKind::client, 9, 1}, start_id, {}, lane};
    const auto attempt = host.net.connect({pair.a.ip, 4100}, 1s, [&](auto socket) {
      wire::Connection::Events events{[](const auto&) {}, [](auto) {}, [](const auto&) {}};
      connections.push_back(wire::Connection::start(host, std::move(socket).value(), {}, self,
                                                    false, std::move(events)));
    });
    pair.world.run_for(100ms);
    return pair.a.ready.size();
  };
  CHECK(open_after_connecting(5, 0) == 1);
  CHECK(open_after_connecting(5, 15) == 2);
  CHECK(open_after_connecting(5, 15) == 2);
  CHECK(open_after_connecting(6, 3) == 1);

  SUBCASE("unless the map names the process that has them") {
    pair.a.named_start = 6;
    CHECK(open_after_connecting(6, 4) == 2);
    const std::vector<uint64_t> of_named = pair.a.ready;
    open_after_connecting(5, 0);
    open_after_connecting(5, 3);
    CHECK(pair.a.ready == of_named);
    pair.a.named_start = 5;
    CHECK(open_after_connecting(5, 0) == 1);
  }
}

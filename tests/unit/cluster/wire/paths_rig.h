// Two services on two simulated nodes with several networks, and one connection between them. Each
// end numbers its messages, and checks that those of the peer arrive once and in order.
#pragma once
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <list>

#include "cluster/wire/networks.h"
#include "platform/io/sim/world.h"

namespace sp::wire::test {

using namespace std::chrono_literals;

inline std::string ip_of(NodeId node, size_t network) {
  return fmt::format("10.0.{}.{}", network, node);
}

struct PathEnd {
  PathEnd(io::SimWorld& world, ServiceKind kind, NodeId node)
      : process(world.add_host("end", ip_of(node, 0))),
        networks(process.host(), {}, {1, 1, {kind, node, 1}, node}) {}

  void start(std::unique_ptr<io::Socket> socket, bool accepting) {
    const auto place = started.emplace(started.end());
    *place = networks.start(std::move(socket), accepting,
                            {[this, place](const Identity&) {
                               connection = place->get();
                               if (sends_at_once) send(MessageType::ping, 4096);
                             },
                             [this](const Message& message) { take(message); },
                             [this, place](const Error& why) {
                               if (place->get() == connection)
                                 end = why.code();
                               else
                                 started.erase(place);
                             }});
  }
  void send(MessageType type, size_t data_bytes) {
    connection->send({type, sent++, {}, data_bytes == 0 ? Buffer() : Buffer::zeroed(data_bytes)});
  }
  void take(const Message& message) {
    if (message.request != received++) is_in_order = false;
    if (message.type == MessageType::ping) send(MessageType::pong, reply_bytes);
  }

  io::SimHost& process;
  Networks networks;
  std::list<std::unique_ptr<Connection>> started;
  Connection* connection = nullptr;
  std::optional<Code> end;
  uint64_t sent = 0;
  uint64_t received = 0;
  size_t reply_bytes = 4096;
  bool sends_at_once = false;
  bool is_in_order = true;
};

struct PathRig {
  static constexpr uint16_t port = 4100;
  static constexpr io::SimInterfaceFault dead{.is_mute = true, .is_deaf = true};

  // The nodes are 1 and 3, so that with two networks the first one is preferred.
  explicit PathRig(uint8_t network_count, ServiceKind kind = ServiceKind::server, uint64_t seed = 1)
      : world(seed, {.net = {.tail_probability = 0}}), near(world, kind, 1), far(world, kind, 3) {
    for (const NodeId node : {NodeId{1}, NodeId{3}}) {
      for (uint8_t network = 0; network < network_count; ++network) {
        world.net().add_interface(ip_of(node, 0), network, ip_of(node, network));
        book.nodes[node].push_back(ip_of(node, network));
      }
    }
    tell_addresses();
    REQUIRE(far.networks
                .listen({ip_of(3, 0), port}, false,
                        [this](auto socket) { far.start(std::move(socket), true); })
                .ok());
  }

  void tell_addresses() {
    near.networks.follow(book);
    far.networks.follow(book);
  }
  std::unique_ptr<io::Net::Attempt> dial() {
    return near.networks.dial(far.networks.self().service, {ip_of(3, 0), port}, 1s,
                              [this](Result<std::unique_ptr<io::Socket>> socket) {
                                if (socket.ok()) near.start(std::move(socket).value(), false);
                              });
  }
  // Returns how long it took.
  io::Duration connect() {
    const io::Instant begun = world.now();
    const auto attempt = dial();
    REQUIRE(world.run_until(
        [this] { return near.connection != nullptr && far.connection != nullptr; }, 2s));
    const io::Duration took = world.now() - begun;
    world.run_for(10ms);
    return took;
  }
  void set(uint8_t network, const io::SimInterfaceFault& fault) {
    world.net().set_interface(ip_of(3, 0), network, fault);
  }

  // Waits until all messages have arrived. Returns how long that took, in milliseconds.
  int64_t settle() {
    const io::Instant begun = world.now();
    const bool has_arrived = world.run_until(
        [this] { return near.received == far.sent && far.received == near.sent; }, 15s);
    REQUIRE((!near.end && !far.end));
    REQUIRE((near.is_in_order && far.is_in_order));
    REQUIRE(has_arrived);
    return (world.now() - begun) / 1ms;
  }
  int64_t exchange(PathEnd& asker, size_t data_bytes = 4096) {
    asker.send(MessageType::ping, data_bytes);
    return settle();
  }
  // A request every few milliseconds. Returns the longest one.
  int64_t work(io::Duration time) {
    int64_t longest_ms = 0;
    for (const io::Instant end = world.now() + time; world.now() < end; world.run_for(5ms))
      longest_ms = std::max(longest_ms, exchange(near));
    return longest_ms;
  }
  size_t network_in_use() {
    const auto before = near.networks.traffic().bytes_sent;
    exchange(near);
    return static_cast<size_t>(
        std::ranges::mismatch(before, near.networks.traffic().bytes_sent).in1 - before.begin());
  }
  uint64_t moves() const { return near.networks.traffic().moves; }
  std::string states() const {
    std::string text;
    for (const WayNews& way : near.connection->ways())
      text += fmt::format("{} ", name_of(way.state));
    return text;
  }

  io::SimWorld world;
  AddressBook book;
  PathEnd near;  // it dials
  PathEnd far;
};

}  // namespace sp::wire::test

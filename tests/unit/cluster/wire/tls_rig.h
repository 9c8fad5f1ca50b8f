// Two servers with node keys in a simulated world, and a tap on the bytes that each of them sends.
#pragma once
#include <array>
#include <functional>

#include "cluster/wire/memory_key_store.h"
#include "cluster/wire/networks.h"
#include "platform/io/sim/world.h"

namespace sp::test {

inline crypto::Key node_seed(uint8_t number) { return {std::byte{number}}; }
inline std::string node_key_text(uint8_t number) {
  return crypto::KeyPair(node_seed(number)).public_key().text();
}

struct Tap {
  std::string seen;
  std::map<size_t, uint8_t> flips;  // bits to change, by their byte's offset in the stream
};

class TappedSocket final : public io::Socket {
 public:
  TappedSocket(std::unique_ptr<io::Socket> socket, Tap& tap)
      : tap_(tap), socket_(std::move(socket)) {}
  void receive(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    socket_->receive(into, std::move(done));
  }
  void send(std::span<const Bytes> parts, Callback<void(Status)> done) override {
    const auto copy = std::make_shared<std::string>();
    for (const Bytes part : parts) *copy += as_text(part);
    for (const auto& [offset, bits] : tap_.flips) {
      const size_t at = offset - tap_.seen.size();
      if (at < copy->size()) (*copy)[at] = static_cast<char>((*copy)[at] ^ bits);
    }
    tap_.seen += *copy;
    done_ = std::move(done);
    socket_->send(std::array{as_bytes(*copy)},
                  [this, copy](Status status) { done_.call_once(std::move(status)); });
  }
  io::Address peer() const override { return socket_->peer(); }

 private:
  Tap& tap_;
  Callback<void(Status)> done_;
  std::unique_ptr<io::Socket> socket_;
};

struct TlsEnd {
  TlsEnd(io::SimWorld& world, uint8_t node)
      : host(world.add_host("server" + std::to_string(node), "10.0.0." + std::to_string(node))
                 .host()),
        self{1, 1, {ServiceKind::server, node, 1}, node} {
    store->seeds = {node_seed(node)};
  }
  wire::Connection::Events events() {
    return {[this](const wire::Identity&) { was_ready = true; },
            [this](const wire::Message& message) {
              received.emplace_back(as_text(message.data.bytes()));
            },
            [this](const Error& why) { closed = why.message(); }};
  }
  void send(const std::string& data) const {
    connection->send({wire::MessageType::prepare, 0, {}, Buffer::copy_of(as_bytes(data))});
  }

  io::Host& host;
  wire::Identity self;
  std::shared_ptr<wire::MemoryKeyStore> store = std::make_shared<wire::MemoryKeyStore>();
  wire::ClusterKey key{.bytes = node_seed(99), .node_keys = store};
  Tap tap;
  bool was_ready = false;
  std::vector<std::string> received;
  std::string closed;
  std::unique_ptr<wire::Networks> networks;
  std::unique_ptr<wire::Connection> connection;
};

struct TlsRig {
  explicit TlsRig(uint64_t seed = 1) : world(seed) {
    map.cluster.id = 1;
    map.cluster.data_encrypted = true;
    map.cluster.node_keys_required = true;
    map.node_keys[1] = {.node = 1, .key = node_key_text(1)};
    map.node_keys[2] = {.node = 2, .key = node_key_text(2)};
  }
  void tell(std::initializer_list<TlsEnd*> ends) {
    map.cluster.trust_version = ++map.index;
    for (TlsEnd* const end : ends) end->networks->follow(map);
  }
  void publish() {
    tell({&dialler, &acceptor});
    run();
  }
  void run() { world.run_for(std::chrono::milliseconds(100)); }
  // Whether both ends have become ready.
  bool connect() {
    for (TlsEnd* const end : {&dialler, &acceptor})
      end->networks = std::make_unique<wire::Networks>(end->host, end->key, end->self);
    publish();
    const io::Address address{"10.0.0.2", 4700};
    const Status listens =
        acceptor.networks->listen(address, false, [this](std::unique_ptr<io::Socket> socket) {
          acceptor.connection = acceptor.networks->start(
              std::make_unique<TappedSocket>(std::move(socket), acceptor.tap), true,
              acceptor.events());
        });
    SP_ASSERT(listens.ok());
    const auto attempt = dialler.host.net.connect(
        address, std::chrono::seconds(1), [this](Result<std::unique_ptr<io::Socket>> socket) {
          dialler.connection = dialler.networks->start_single(
              std::make_unique<TappedSocket>(std::move(socket).value(), dialler.tap),
              dialler.events());
        });
    run();
    return dialler.was_ready && acceptor.was_ready;
  }
  // Whether the data crosses in both directions.
  bool carries(const std::string& data) {
    for (TlsEnd* const end : {&dialler, &acceptor}) {
      end->received.clear();
      end->send(data);
    }
    run();
    return dialler.received == std::vector{data} && acceptor.received == std::vector{data};
  }
  bool tap_has(const std::string& data) const {
    return (dialler.tap.seen + acceptor.tap.seen).find(data) != std::string::npos;
  }

  io::SimWorld world;
  map::Map map;
  TlsEnd dialler{world, 1}, acceptor{world, 2};
};

}  // namespace sp::test

#include <doctest/doctest.h>

#include "cluster/wire/handshake.h"
#include "cluster/wire/tls_channel.h"
#include "unit/cluster/wire/tls_rig.h"

using namespace sp;
using namespace sp::test;
using namespace std::chrono_literals;

namespace {

const std::string marked = "a marked block of a tenant";

bool ended_with(const TlsEnd& end, const char* words) {
  return end.closed.find(words) != std::string::npos;
}

// Two channels whose handshake is complete, without a network.
struct ChannelPair {
  explicit ChannelPair(TlsRig& rig)
      : dialler(rig.dialler.networks->trust(), false, {}),
        acceptor(rig.acceptor.networks->trust(), true, {}) {
    for (int flight = 0; flight < 2; ++flight) {
      REQUIRE(dialler.shake_hands().ok());
      acceptor.put_back(dialler.session().take_handshake_bytes());
      REQUIRE(acceptor.shake_hands().value() == (flight == 1));
      dialler.put_back(acceptor.session().take_handshake_bytes());
    }
  }
  wire::TlsChannel dialler, acceptor;
};

}  // namespace

TEST_CASE("messages of all sizes cross TLS, and the network sees none of them") {
  TlsRig rig;
  REQUIRE(rig.connect());
  for (const size_t size : {0, 4096, 16'310, 16'384, 300'000, 1'000'000})
    CHECK(rig.carries(marked + std::string(size, 'x')));
  CHECK_FALSE(rig.tap_has(marked));
}

TEST_CASE("encryption is turned off and on while messages are on their way") {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    TlsRig rig(seed);
    REQUIRE(rig.connect());
    std::vector<std::string> sent;
    for (int step = 0; step < 40; ++step) {
      rig.map.cluster.data_encrypted = step % 2 == 1;
      rig.tell({&rig.dialler, &rig.acceptor});
      rig.dialler.send(
          sent.emplace_back(1 + rig.world.random().below(70'000), static_cast<char>('A' + step)));
      rig.world.run_for(std::chrono::microseconds(rig.world.random().below(200)));
    }
    rig.run();
    CHECK(rig.acceptor.received == sent);
    CHECK(rig.carries(marked));
    CHECK_FALSE(rig.tap_has(marked));
    rig.map.cluster.data_encrypted = false;
    rig.publish();
    CHECK(rig.carries(marked));
    CHECK(rig.tap_has(marked));
  }
}

TEST_CASE("a peer that stays in clear text loses its connection") {
  TlsRig rig;
  rig.map.cluster.data_encrypted = false;
  REQUIRE(rig.connect());
  rig.map.cluster.data_encrypted = true;
  rig.tell({&rig.acceptor});
  rig.world.run_for(6s);
  CHECK(ended_with(rig.acceptor, "clear text"));
}

TEST_CASE("connections of a beacon stay encrypted when data is not") {
  TlsRig rig;
  rig.map.cluster.data_encrypted = false;
  rig.acceptor.self.service.kind = ServiceKind::beacon;
  REQUIRE(rig.connect());
  rig.acceptor.connection->send(
      {wire::MessageType::map_full, 0, {}, Buffer::copy_of(as_bytes(marked))});
  rig.run();
  CHECK(rig.dialler.received == std::vector{marked});
  CHECK_FALSE(rig.tap_has(marked));
}

TEST_CASE("the cluster key admits a peer only until node keys are required") {
  TlsRig rig;
  rig.map.cluster.node_keys_required = false;
  SUBCASE("its key is unknown") { rig.dialler.store->seeds = {node_seed(7)}; }
  SUBCASE("it has no key") { rig.dialler.key.node_keys.reset(); }
  REQUIRE(rig.connect());
  CHECK(rig.carries(marked));
  rig.map.cluster.node_keys_required = true;
  rig.tell({&rig.acceptor});
  rig.run();
  CHECK(ended_with(rig.acceptor, "has no node key that the cluster trusts"));
}

TEST_CASE("a refused peer is told why") {
  TlsRig rig;
  const char* words = "has no node key that the cluster trusts";
  SUBCASE("an unknown key") { rig.dialler.store->seeds = {node_seed(7)}; }
  SUBCASE("the key of another node") { rig.dialler.store->seeds = {node_seed(2)}; }
  SUBCASE("a missing role") {
    rig.map.node_keys[1].roles = map::node_role::voter;
    words = "lacks the role server";
  }
  SUBCASE("a revoked node with the cluster key") {
    rig.map.cluster.node_keys_required = false;
    rig.map.node_keys[1] = {.node = 1, .is_revoked = true};
    words = "node 1 is revoked";
  }
  SUBCASE("a wrong cluster key") {
    rig.map.cluster.node_keys_required = false;
    rig.map.node_keys.clear();
    rig.dialler.key.bytes = node_seed(98);
    words = "does not know the cluster key";
  }
  rig.connect();
  CHECK_FALSE(rig.dialler.was_ready);
  CHECK_FALSE(rig.acceptor.was_ready);
  CHECK_MESSAGE(ended_with(rig.dialler, words), rig.dialler.closed);
}

TEST_CASE("the dialling end checks the accepting end too") {
  TlsRig rig;
  rig.acceptor.store->seeds = {node_seed(7)};
  rig.connect();
  CHECK_FALSE(rig.dialler.was_ready);
}

TEST_CASE("a missing cluster key is not a key of zeros") {
  TlsRig rig;
  rig.map.cluster.node_keys_required = false;
  rig.dialler.key.bytes = rig.acceptor.key.bytes = {};
  rig.acceptor.key.is_missing = true;
  SUBCASE("with TLS") { rig.dialler.store->seeds = {node_seed(7)}; }
  SUBCASE("without TLS") { rig.dialler.key.node_keys.reset(); }
  rig.connect();
  CHECK_FALSE(rig.acceptor.was_ready);
}

TEST_CASE("a rotation keeps the connection of the node, and ends that of a thief") {
  for (const bool has_new_key : {true, false}) {
    TlsRig rig;
    REQUIRE(rig.connect());
    if (has_new_key) rig.dialler.store->seeds = {node_seed(3), node_seed(1)};
    rig.map.node_keys[1].next_key = node_key_text(3);
    rig.publish();
    rig.map.node_keys[1] = {.node = 1, .key = node_key_text(3)};
    rig.publish();
    CHECK(rig.carries(marked) == has_new_key);
  }
}

TEST_CASE("a node does not accept its own earlier key") {
  TlsRig rig;
  rig.acceptor.store->seeds = {node_seed(2), node_seed(1)};
  rig.dialler.self.service = {ServiceKind::server, 2, 2};
  rig.connect();
  CHECK_FALSE(rig.acceptor.was_ready);
}

TEST_CASE("an old map does not undo a revocation") {
  TlsRig rig;
  wire::TrustList& stored = rig.acceptor.store->list = wire::TrustList::of(rig.map);
  stored.version = 100;
  stored.nodes[1] = {.is_revoked = true};
  CHECK_FALSE(rig.connect());
}

TEST_CASE("a proof is valid only in its own session and direction") {
  TlsRig rig;
  rig.dialler.store->seeds = {node_seed(3), node_seed(1)};
  REQUIRE(rig.connect());
  const crypto::Key earlier = crypto::KeyPair(node_seed(1)).public_key().signing;
  ChannelPair first(rig), second(rig);
  const auto proof = first.dialler.prove(wire::Verdict::trusted);
  CHECK_FALSE(first.dialler.take_proof(proof).ok());
  CHECK_FALSE(second.acceptor.take_proof(proof).ok());
  REQUIRE(first.acceptor.take_proof(proof).ok());
  CHECK(first.acceptor.evidence().owns(earlier));

  auto spliced = second.dialler.prove(wire::Verdict::trusted);
  constexpr ptrdiff_t proofs_at = 33;  // after the verdict and the confirmation
  std::copy(proof.begin() + proofs_at, proof.end(), spliced.begin() + proofs_at);
  REQUIRE(second.acceptor.take_proof(spliced).ok());
  CHECK_FALSE(second.acceptor.evidence().owns(earlier));
  CHECK_FALSE(second.acceptor.evidence().knows_cluster_key);
}

TEST_CASE("no byte of a Hello can be changed, not even the offer of TLS in both") {
  for (size_t at = 0; at < sizeof(wire::Hello); ++at) {
    TlsRig rig;
    rig.map.cluster.node_keys_required = false;
    rig.dialler.tap.flips[at] = rig.acceptor.tap.flips[at] = 0x80;
    rig.connect();
    CHECK_FALSE(rig.acceptor.was_ready);
  }
}

TEST_CASE("changed block data ends the connection, and never arrives") {
  TlsRig rig;
  REQUIRE(rig.connect());
  rig.dialler.tap.flips[rig.dialler.tap.seen.size() + 2000] = 1;
  CHECK_FALSE(rig.carries(std::string(4096, 'x')));
  CHECK(rig.acceptor.received.empty());
  CHECK(ended_with(rig.acceptor, "TLS"));
}

TEST_CASE("the cipher is AES-256 on request") {
  TlsRig rig;
  REQUIRE(rig.connect());
  CHECK(ChannelPair(rig).dialler.session().cipher_name() == "TLS_AES_128_GCM_SHA256");
  rig.map.cluster.aes_256 = true;
  rig.publish();
  CHECK(ChannelPair(rig).dialler.session().cipher_name() == "TLS_AES_256_GCM_SHA384");
}

TEST_CASE("a session updates its keys between records") {
  const wire::TlsContext context{crypto::KeyPair(node_seed(1))};
  Bytes to_sender, to_receiver;
  wire::TlsSession sender(context, {.key_update_records = 3}, to_sender);
  wire::TlsSession receiver(context, {.is_accepting = true}, to_receiver);
  std::vector<std::byte> flight;
  for (int round = 0; round < 2; ++round) {
    REQUIRE(sender.shake_hands().ok());
    to_receiver = flight = sender.take_handshake_bytes();
    REQUIRE(receiver.shake_hands().ok());
    to_sender = flight = receiver.take_handshake_bytes();
  }
  constexpr size_t record_overhead = 22, key_update_bytes = 27;
  for (int record = 1; record <= 9; ++record) {
    wire::TlsSession::Records records;
    REQUIRE(sender.encrypt(std::array{as_bytes(marked)}, records).ok());
    Writer joined;
    for (const Bytes part : records.parts) joined.raw(part);
    CHECK(joined.size() ==
          marked.size() + record_overhead + (record % 3 == 0 ? key_update_bytes : 0));
    to_receiver = joined.view();
    std::array<std::byte, 100> clear{};
    CHECK(as_text(Bytes(clear).first(receiver.decrypt(clear).value())) == marked);
  }
}

TEST_CASE("a list of trust that is cut off is refused") {
  const wire::TrustList list = wire::TrustList::of(TlsRig().map);
  const std::string text = list.text();
  CHECK(wire::TrustList::parse(text).value() == list);
  for (size_t size = 0; size + 1 < text.size(); ++size)
    CHECK_FALSE(wire::TrustList::parse(text.substr(0, size)).ok());
}

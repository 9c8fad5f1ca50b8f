#include "cluster/wire/handshake.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/wire/frame.h"
#include "cluster/wire/trust.h"
#include "platform/base/client_id.h"

namespace sp::wire {

namespace {

constexpr std::string_view proof_tags[] = {"sp handshake 1: connecting side",
                                           "sp handshake 1: accepting side"};

constexpr int lane_shift = 4;
static_assert(limits::lanes_max << lane_shift == 256);

constexpr std::byte tls_offer{0x80};

bool has_tls_offer(const Hello& hello) { return (hello.nonce.back() & tls_offer) == tls_offer; }

uint8_t lane_of(const Hello& hello) { return hello.role >> lane_shift; }

uint8_t role_of(ServiceKind kind, uint8_t lane) {
  const auto role = static_cast<uint8_t>(kind);
  return kind == ServiceKind::client ? static_cast<uint8_t>(lane << lane_shift | role) : role;
}

uint8_t least_of(const Hello& hello) {
  return hello.protocol_least != 0 ? hello.protocol_least : hello.protocol_newest;
}

Identity identity_of(const Hello& hello) {
  Versions versions;
  versions.protocol_least = least_of(hello);
  versions.protocol_newest = hello.protocol_newest;
  return {hello.cluster,       hello.incarnation, ServiceId::from_packed(hello.service),
          hello.start_id,      versions,          lane_of(hello),
          has_tls_offer(hello)};
}

std::string range_text(const Hello& hello) {
  const std::string newest = std::to_string(hello.protocol_newest);
  const uint8_t least = least_of(hello);
  return least == hello.protocol_newest ? newest : std::to_string(least) + " to " + newest;
}

bool sound_service(ServiceId id) {
  if (map::is_host(id.node)) return id == map::service_of_host(id.node);
  if (id.kind < ServiceKind::beacon || id.kind > ServiceKind::mgmt) return false;
  const uint32_t instances = id.kind == ServiceKind::server   ? limits::servers_per_node_max
                             : id.kind == ServiceKind::client ? client_instance_max
                                                              : 1;
  return id.node >= 1 && id.node <= limits::nodes_max && id.instance >= 1 &&
         id.instance <= instances;
}

}  // namespace

std::string_view role_name(ServiceKind kind) {
  switch (kind) {
    case ServiceKind::beacon: return "beacon";
    case ServiceKind::server: return "server";
    case ServiceKind::client: return "client";
    case ServiceKind::mgmt: return "mgmt";
  }
  return "service of unknown kind";
}

std::string service_text(ServiceId id) {
  if (map::is_host(id.node)) return "host " + std::to_string(id.node);
  std::string text(role_name(id.kind));
  if (id.kind == ServiceKind::server || (id.kind == ServiceKind::client && id.instance > 1))
    text += " " + std::to_string(id.instance);
  return text + " on node " + std::to_string(id.node);
}

Handshake::Handshake(const ClusterKey& key, const Identity& self, bool accepting,
                     io::Random& random, bool joining, bool offers_tls)
    : key_(key) {
  SP_ASSERT(sound_service(self.service));
  own_.protocol_newest = self.versions.protocol_newest;
  own_.protocol_least = self.versions.protocol_least;
  own_.side = accepting ? accepted : joining ? joined : connected;
  own_.role = role_of(self.service.kind, self.lane);
  own_.cluster = self.cluster;
  own_.incarnation = self.incarnation;
  own_.service = self.service.packed();
  own_.start_id = self.start_id;
  random.fill(own_.nonce);
  own_.nonce.back() = offers_tls ? own_.nonce.back() | tls_offer : own_.nonce.back() & ~tls_offer;
}

Status Handshake::take_hello(Bytes bytes) {
  SP_ASSERT_OP(bytes.size(), ==, sizeof(Hello));
  const auto hello = load<Hello>(bytes);
  if (hello.magic != hello_magic)
    return Error(Code::invalid,
                 "handshake: the peer does not speak this protocol; is the port right?");
  const uint8_t common = std::min(own_.protocol_newest, hello.protocol_newest);
  if (common < std::max(least_of(own_), least_of(hello)) || common == 0) {
    const std::string advice =
        hello.protocol_newest < Versions().protocol_least
            ? fmt::format("install release {} on the peer first, see sp-upgrade(7)", release_least)
            : "upgrade the older one";
    return Error(Code::invalid, "handshake: the peer speaks protocol version " + range_text(hello) +
                                    ", this service " + range_text(own_) + "; " + advice);
  }
  const bool has_dialled = hello.side == connected || hello.side == joined;
  if (own_.side == accepted ? !has_dialled : hello.side != accepted) {
    return Error(Code::not_authorised, "handshake: the peer sends back what it was sent");
  }
  const ServiceId service = ServiceId::from_packed(hello.service);
  if (hello.role != role_of(service.kind, lane_of(hello)) || !sound_service(service)) {
    return Error(Code::invalid, "handshake: the peer names no possible service");
  }
  const std::string who = service_text(service);
  if (hello.cluster != own_.cluster) {
    return Error(Code::not_authorised,
                 fmt::format("handshake: {} belongs to cluster {:016x}, this service to {:016x}; "
                             "check the cluster id in sp.toml of both",
                             who, hello.cluster, own_.cluster));
  }
  if (hello.incarnation != own_.incarnation) {
    return Error(Code::not_authorised, "handshake: " + who + " belongs to incarnation " +
                                           std::to_string(hello.incarnation) +
                                           " of the cluster, this service to " +
                                           std::to_string(own_.incarnation) +
                                           "; the older one was fenced when the cluster was "
                                           "rebuilt: bring its node into the new one");
  }
  peer_ = hello;
  protocol_ = common;
  proof_ = proof_of(static_cast<Side>(own_.side));
  return {};
}

Status Handshake::take_proof(Bytes bytes) const {
  SP_ASSERT(protocol_ != 0);
  const Digest256 expected = proof_of(static_cast<Side>(peer_.side));
  if (!key_.is_missing && equal_in_constant_time(bytes, expected)) return {};
  return refusal_of(Verdict::wrong_cluster_key, peer().service).with("handshake");
}

bool Handshake::uses_tls() const { return has_tls_offer(own_) && has_tls_offer(peer_); }

std::vector<std::byte> Handshake::hellos() const {
  Writer both;
  both.raw(struct_bytes(is_accepting() ? peer_ : own_));
  both.raw(struct_bytes(is_accepting() ? own_ : peer_));
  return std::move(both).take();
}

Identity Handshake::peer() const { return identity_of(peer_); }

Digest256 Handshake::proof_of(Side side) const {
  Writer transcript;
  transcript.text(proof_tags[side == accepted ? 1 : 0]);
  transcript.raw(hellos());
  return hmac_sha256(key_.bytes, transcript.view());
}

}  // namespace sp::wire

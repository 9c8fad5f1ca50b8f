#include "cluster/wire/tls_channel.h"

#include <algorithm>

#include "cluster/wire/hmac.h"
#include "platform/base/planted.h"

namespace sp::wire {

TlsChannel::TlsChannel(Trust& trust, bool is_accepting, std::vector<std::byte> hellos)
    : trust_(trust),
      is_accepting_(is_accepting),
      hellos_(std::move(hellos)),
      session_(trust.tls(), {is_accepting, trust.list().aes_256}, input_),
      certified_(trust.own_keys().front().public_key().signing) {}

Result<bool> TlsChannel::shake_hands() {
  SP_TRY(const bool is_complete, session_.shake_hands());
  if (!is_complete) return false;
  binding_ = session_.binding(hellos_);
  peer_certified_ = session_.peer_key();
  return true;
}

const Buffer& TlsChannel::input_buffer(size_t size) {
  SP_ASSERT(input_.empty());
  if (!buffer_ || buffer_.size() < size) buffer_ = Buffer::allocate(size);
  return buffer_;
}

void TlsChannel::put_back(Bytes bytes) {
  if (bytes.empty()) return;
  Writer joined;
  buffer_ = Buffer::copy_of(joined.raw(bytes).raw(input_).view());
  input_ = buffer_.bytes();
}

Result<size_t> TlsChannel::read(MutableBytes into) {
  if (decrypts_) return session_.decrypt(into);
  const size_t size = std::min(into.size(), input_.size());
  std::ranges::copy(input_.first(size), into.begin());
  input_ = input_.subspan(size);
  return size;
}

std::vector<std::byte> TlsChannel::statement(bool of_accepting_end) const {
  Writer out;
  out.text(of_accepting_end ? "sp path keys 1: accepting side" : "sp path keys 1: connecting side");
  out.raw(binding_);
  return std::move(out).take();
}

bool TlsChannel::has_unproved_key() const {
  if (proved_ && SP_PLANTED_BUG(new_key_not_proved)) return false;
  return proved_ != trust_.own_keys().front().public_key().signing;
}

std::vector<std::byte> TlsChannel::prove(Verdict on_peer) {
  proved_ = trust_.own_keys().front().public_key().signing;
  Writer out;
  out.number(on_peer);
  if (on_peer != Verdict::trusted) return std::move(out).take();
  const std::vector<std::byte> own = statement(is_accepting_);
  const ClusterKey& cluster_key = trust_.cluster_key();
  out.raw(crypto::sha256(own));
  out.raw(cluster_key.is_missing ? Digest256() : hmac_sha256(cluster_key.bytes, own));
  for (const crypto::KeyPair& key : trust_.own_keys()) {
    if (key.public_key().signing != certified_)
      out.raw(key.public_key().signing).raw(key.sign(own));
  }
  return std::move(out).take();
}

Result<Verdict> TlsChannel::take_proof(Bytes body) {
  Reader in(body);
  const auto verdict = in.number<Verdict>();
  if (verdict != Verdict::trusted) return verdict;
  const Bytes confirmation = in.raw(sizeof(crypto::Key));
  const Bytes cluster_proof = in.raw(sizeof(Digest256));
  std::vector<Claim> claims;
  while (!in.failed() && in.rest().size() >= sizeof(Claim) && claims.size() < own_keys_max)
    claims.push_back(load<Claim>(in.raw(sizeof(Claim))));
  if (!in.finished()) return Error(Code::invalid, "malformed path_keys");

  const std::vector<std::byte> theirs = statement(!is_accepting_);
  if (!equal_in_constant_time(confirmation, crypto::sha256(theirs)))
    return Error(Code::invalid, "handshake: a Hello was changed on its way");
  const ClusterKey& cluster_key = trust_.cluster_key();
  peer_knows_cluster_key_ =
      !cluster_key.is_missing &&
      equal_in_constant_time(cluster_proof, hmac_sha256(cluster_key.bytes, theirs));
  cluster_keys_differ_ = !cluster_key.is_missing && !peer_knows_cluster_key_ &&
                         !std::ranges::equal(cluster_proof, Digest256());
  peer_claims_ = std::move(claims);
  return verdict;
}

Trust::Evidence TlsChannel::evidence() const {
  const auto owns = [this](const crypto::Key& signing) {
    if (signing == peer_certified_ || signing == peer_verified_) return true;
    const auto claim = std::ranges::find(peer_claims_, signing, &Claim::signing);
    if (claim == peer_claims_.end()) return false;
    if (!crypto::verify(signing, statement(!is_accepting_), claim->signature) &&
        !SP_PLANTED_BUG(key_claim_unverified))
      return false;
    peer_verified_ = signing;
    return true;
  };
  return {peer_knows_cluster_key_, owns};
}

}  // namespace sp::wire

// TlsChannel: the TLS of one path, and what the peer has proved inside it. sp-protocol(7).
//
// After the TLS handshake each end sends path_keys. This message confirms both Hellos, and proves
// the cluster key and the node keys that the certificate does not show. All proofs depend on the
// session, so they cannot be replayed or relayed. An end that gets a new key sends path_keys again.
// So a rotation interrupts no connection, and a peer that has only the old key is shut out.
//
// Each direction begins encrypted. path_cipher switches it to clear text, or back.
// Thread rule: one reactor. The Trust outlives the channel.
#pragma once
#include <optional>
#include <vector>

#include "cluster/wire/tls_session.h"
#include "cluster/wire/trust.h"

namespace sp::wire {

constexpr size_t path_keys_bytes_max = 512;

class TlsChannel {
 public:
  // `hellos`: that of the dialling end, then that of the accepting end.
  TlsChannel(Trust& trust, bool is_accepting, std::vector<std::byte> hellos);

  Result<bool> shake_hands();  // true: the handshake is complete
  TlsSession& session() { return session_; }

  // For the next bytes of the socket. All earlier bytes must have been read.
  const Buffer& input_buffer(size_t size);
  void received(size_t size) { input_ = buffer_.bytes().first(size); }
  void put_back(Bytes bytes);              // they were read as clear text, but are encrypted
  Result<size_t> read(MutableBytes into);  // 0: the socket must bring more

  bool encrypts() const { return encrypts_; }
  bool decrypts() const { return decrypts_; }
  void switch_output() { encrypts_ = !encrypts_; }
  void switch_input() { decrypts_ = !decrypts_; }

  bool has_unproved_key() const;
  // The body of path_keys. With a verdict other than `trusted` it proves nothing.
  std::vector<std::byte> prove(Verdict on_peer);
  Result<Verdict> take_proof(Bytes body);  // the peer's verdict on this end
  Trust::Evidence evidence() const;
  bool cluster_keys_differ() const { return cluster_keys_differ_; }  // both ends have one

 private:
  struct Claim {
    crypto::Key signing;
    crypto::Signature signature;
  };
  std::vector<std::byte> statement(bool of_accepting_end) const;

  Trust& trust_;
  const bool is_accepting_;
  const std::vector<std::byte> hellos_;
  Buffer buffer_;
  Bytes input_;  // the unread part of buffer_
  TlsSession session_;
  bool encrypts_ = true, decrypts_ = true;

  crypto::Key binding_{};
  const crypto::Key certified_;        // the key in this end's certificate
  std::optional<crypto::Key> proved_;  // the newest own key that the peer has seen
  std::optional<crypto::Key> peer_certified_;
  std::vector<Claim> peer_claims_;  // a signature is verified when its key matters
  mutable std::optional<crypto::Key> peer_verified_;
  bool peer_knows_cluster_key_ = false;
  bool cluster_keys_differ_ = false;
};

}  // namespace sp::wire

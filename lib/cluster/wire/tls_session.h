// TlsSession: one end of TLS 1.3 (RFC 8446) over memory. The owner moves the bytes, so a session
// works over any io::Socket. Both ends show a certificate with an Ed25519 key. The session accepts
// every such key, and the owner must judge peer_key() before it believes the peer.
// Thread rule: one reactor. A session may outlive its TlsContext.
#pragma once
#include <optional>
#include <span>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/result.h"
#include "platform/crypto/certificate.h"

struct bio_st;
struct ssl_ctx_st;
struct ssl_st;

namespace sp::wire {

class TlsContext {
 public:
  explicit TlsContext(const crypto::KeyPair& key);

 private:
  friend class TlsSession;
  crypto::Owned<ssl_ctx_st> context_;
};

class TlsSession {
 public:
  // AES-GCM allows about 2^24.5 full records with one key. This is at most 64 GiB.
  static constexpr uint64_t records_per_key = uint64_t{1} << 22;
  struct Options {
    bool is_accepting = false;
    bool prefers_aes_256 = false;  // the accepting end decides
    uint64_t key_update_records = records_per_key;
  };

  struct Records {
    std::vector<Buffer> buffers;
    std::vector<Bytes> parts;  // the used part of each buffer
  };

  // The session takes the peer's bytes from the front of `input`, and never more than the record
  // that it needs. `input` outlives the session.
  TlsSession(const TlsContext& context, const Options& options, Bytes& input);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  Result<bool> shake_hands();  // true: the handshake is complete
  std::vector<std::byte> take_handshake_bytes() { return std::exchange(handshake_out_, {}); }

  // The rest needs a complete handshake.
  std::optional<crypto::Key> peer_key() const;
  // A secret that is equal at both ends only if they share this session and `context`.
  crypto::Key binding(Bytes context) const;
  std::string_view cipher_name() const;
  // From at most one record. 0: the input is used up. An error ends the session in both directions.
  Result<size_t> decrypt(MutableBytes into);
  // Appends the first `bytes_max` bytes of the parts, in full records.
  Status encrypt(std::span<const Bytes> parts, Records& out, size_t bytes_max = SIZE_MAX);
  void release_buffers();  // of a session that is likely to be idle

 private:
  static bio_st* new_bio(TlsSession& session);
  static int read_input(bio_st* bio, char* into, size_t size, size_t* done);
  static int write_output(bio_st* bio, const char* from, size_t size, size_t* done);
  bool write_record(Bytes bytes);
  void append_output(Bytes bytes);

  Bytes& input_;
  std::vector<std::byte> handshake_out_;
  Records* output_ = nullptr;  // during encrypt()
  size_t bytes_left_ = 0;      // to encrypt after the present record
  bool is_established_ = false;
  bool has_failed_ = false;
  const uint64_t key_update_records_;
  uint64_t records_ = 0;
  crypto::Owned<ssl_st> ssl_;
};

}  // namespace sp::wire

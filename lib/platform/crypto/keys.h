// Key pairs, signatures (Ed25519, RFC 8032) and sealed messages (X25519, HKDF-SHA256 and
// AES-256-GCM). OpenSSL computes all of it. Pure: the caller supplies the random numbers.
// Thread rule: plain values. A KeyPair never changes, so threads may share it.
#pragma once
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/bytes.h"

namespace sp::crypto {

using Key = std::array<std::byte, 32>;
using Signature = std::array<std::byte, 64>;

Key sha256(Bytes message);
// HKDF-SHA256 (RFC 5869). Different purposes give unrelated keys.
Key derive_key(Bytes secret, std::string_view purpose);

struct PublicKey {
  Key signing{};  // Ed25519
  Key sealing{};  // X25519
  bool operator==(const PublicKey&) const = default;

  std::string text() const;  // 128 hex digits
  static std::optional<PublicKey> parse(std::string_view text);
  std::string fingerprint() const;  // 32 hex digits, for people to compare
};

class KeyPair {
 public:
  explicit KeyPair(const Key& seed);  // 32 random bytes, the only secret

  const Key& seed() const { return seed_; }
  const PublicKey& public_key() const { return public_; }
  Key signing_secret() const;

  // Begin each message with a text that names its purpose.
  Signature sign(Bytes message) const;
  // Nothing if the message was sealed to another key or for another purpose, or was changed.
  std::optional<std::vector<std::byte>> unseal(Bytes sealed, std::string_view purpose) const;

 private:
  Key seed_;
  PublicKey public_;
};

bool verify(const Key& signing, Bytes message, const Signature& signature);

constexpr size_t seal_overhead_bytes = 48;
// Only the owner of `sealing` can read the result. `random` must be fresh for each call.
// Nothing if `sealing` is not a usable key.
std::optional<std::vector<std::byte>> seal(const Key& sealing, Bytes message,
                                           std::string_view purpose, const Key& random);

}  // namespace sp::crypto

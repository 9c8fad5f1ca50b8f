// What hosts prove themselves with: hashes, HMAC and Diffie-Hellman in the groups of RFC 7919, for
// CHAP and DH-HMAC-CHAP. All of it is OpenSSL's. Pure: random bytes come from the caller.
#pragma once
#include <initializer_list>
#include <optional>
#include <string_view>
#include <vector>

#include "platform/base/bytes.h"

namespace sp::wire {

using Secret = std::vector<std::byte>;
enum class Hash : uint8_t { md5, sha1, sha256, sha384, sha512, sha3_256 };

size_t size_of(Hash hash);
// Of the parts one after the other.
Secret digest(Hash hash, std::initializer_list<Bytes> parts);
Secret hmac(Hash hash, Bytes key, std::initializer_list<Bytes> parts);

// `bits`: 2048, 3072, 4096, 6144 or 8192. Numbers are big-endian, results as long as the prime.
// `own` is a private exponent: 64 random bytes do for all of these groups.
Secret dh_public(uint32_t bits, Bytes own);
// None for a value that no honest peer sends.
std::optional<Secret> dh_shared(uint32_t bits, Bytes own, Bytes of_peer);

std::string to_base64(Bytes bytes);
std::optional<Secret> from_base64(std::string_view text);  // with its padding

}  // namespace sp::wire

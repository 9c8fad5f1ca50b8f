// A KeyPair in the forms that OpenSSL's TLS needs, and an owner for OpenSSL's objects.
// Thread rule: plain values.
#pragma once
#include <memory>

#include "platform/crypto/keys.h"

struct evp_pkey_st;
struct x509_st;

namespace sp::crypto {

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

// OpenSSL's type for bytes.
inline const unsigned char* octets(Bytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
inline unsigned char* writable_octets(MutableBytes bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

Owned<evp_pkey_st> openssl_key(const KeyPair& pair);  // the Ed25519 half
// Self-signed, and it never expires. Only its public key has a meaning.
Owned<x509_st> certificate_of(const KeyPair& pair);
std::optional<Key> signing_key_in(const x509_st& certificate);  // nothing unless it is Ed25519

}  // namespace sp::crypto

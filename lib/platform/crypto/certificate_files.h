// Certificates and keys as authorities deliver them, and what a TLS client thinks of a chain
// (RFC 5280, section 6). Times are seconds since 1970. Thread rule: plain values.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/result.h"
#include "platform/crypto/certificate.h"

namespace sp::crypto {

using Chain = std::vector<Owned<x509_st>>;  // [0] is the certificate of the server

// Both read PEM (RFC 7468) and DER. Code::invalid says what the file holds instead.
Result<Owned<evp_pkey_st>> parse_private_key(std::string_view file);
// Also reads PKCS #7. Returns the certificate of `key`, its issuers in order, and then the others.
Result<Chain> parse_chain(std::string_view file, const evp_pkey_st& key, int64_t now_s);

struct ChainVerdict {
  std::string fault;  // why a client refuses it, although it trusts the last issuer; or empty
  int64_t expiry_s = 0;
  std::string expiring_issuer;  // empty: the certificate of the server expires first
};
// `previous`: the chain that it replaces, or an empty one. It reveals a forgotten intermediate.
ChainVerdict judge_chain(const Chain& chain, const Chain& previous, int64_t now_s);

}  // namespace sp::crypto

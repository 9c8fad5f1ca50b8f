// The certificates of HTTPS (sp-tls(7)). Browsers refuse Ed25519, so a service shows a P-256 key,
// and its certificate carries a voucher: signatures of that key by the keys of its node. The sp
// programs check only the voucher. Other programs check the chain, which ends at the node's
// authority. Both the voucher and the chain reach back to the node's earlier keys.
// Thread rule: plain values. Threads may share a constant Identity.
#pragma once
#include <string>
#include <vector>

#include "cluster/wire/trust_list.h"
#include "platform/crypto/certificate.h"

namespace sp::api {

// A client that asks for this name gets the node's certificate, and may show one of its own.
inline constexpr char node_server_name[] = "node.sp.invalid";

// A certificate for one purpose is worthless for the others.
enum class Purpose : uint8_t { api, metrics, scraper };

struct Identity {
  crypto::Owned<evp_pkey_st> key;
  std::vector<crypto::Owned<x509_st>> chain;  // [0] is the certificate of `key`
};

// `seeds`: of the node's keys, newest first, at least one. `hosts`: its addresses and names.
// The last certificate of the chain is the authority.
Identity node_identity(NodeId node, const std::vector<crypto::Key>& seeds, Purpose purpose,
                       const std::vector<std::string>& hosts);
// Of two files (crypto/certificate_files.h). Code::invalid unless TLS can use them together.
Result<Identity> parse_identity(const std::string& chain, const std::string& key, int64_t now_s);

// The node that vouches for the certificate with a key of `trust`. Only a node with the role mgmt
// can vouch for Purpose::api.
std::optional<NodeId> vouching_node(const x509_st& certificate, Purpose purpose,
                                    const wire::TrustList& trust);

std::string pem_of(const x509_st& certificate);
std::string pem_of(const evp_pkey_st& private_key);
crypto::Key key_digest_of(const x509_st& certificate);
std::string fingerprint_of(const x509_st& certificate);  // SHA-256, as browsers show it

// The reason of OpenSSL's last error on this thread. Clears the errors.
std::string openssl_reason();

}  // namespace sp::api

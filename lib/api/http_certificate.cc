#include "api/http_certificate.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <mutex>
#include <set>
#include <sstream>

#include "cluster/wire/key_store.h"
#include "platform/crypto/certificate_files.h"
#include "platform/crypto/fips.h"

namespace sp::api {

namespace {

using crypto::Owned;

constexpr std::string_view voucher_format = "sp-voucher-1";
constexpr size_t p256_point_bytes = 65;

std::string_view purpose_name(Purpose purpose) {
  constexpr std::string_view names[] = {"api", "metrics", "scraper"};
  return names[static_cast<size_t>(purpose)];
}

// The same seed and use give the same key, so the key needs no file.
Owned<EVP_PKEY> derive_p256(const crypto::Key& seed, const std::string& use) {
  const Owned<EC_GROUP> group(EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1), EC_GROUP_free);
  const Owned<BIGNUM> secret(BN_new(), BN_clear_free);
  SP_ASSERT_OPENSSL(group && secret);
  // FIPS 186-5, A.2.2: draw again if the number is out of range.
  crypto::Key drawn = seed;
  do {
    drawn = crypto::derive_key(drawn, "sp https " + use);
    BN_bin2bn(crypto::octets(drawn), static_cast<int>(drawn.size()), secret.get());
  } while (BN_is_zero(secret.get()) || BN_cmp(secret.get(), EC_GROUP_get0_order(group.get())) >= 0);

  const Owned<EC_POINT> point(EC_POINT_new(group.get()), EC_POINT_free);
  const Owned<OSSL_PARAM_BLD> list(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  unsigned char encoded[p256_point_bytes];
  const bool is_listed =
      EC_POINT_mul(group.get(), point.get(), secret.get(), nullptr, nullptr, nullptr) == 1 &&
      EC_POINT_point2oct(group.get(), point.get(), POINT_CONVERSION_UNCOMPRESSED, encoded,
                         sizeof encoded, nullptr) == sizeof encoded &&
      OSSL_PARAM_BLD_push_utf8_string(list.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0) == 1 &&
      OSSL_PARAM_BLD_push_BN(list.get(), OSSL_PKEY_PARAM_PRIV_KEY, secret.get()) == 1 &&
      OSSL_PARAM_BLD_push_octet_string(list.get(), OSSL_PKEY_PARAM_PUB_KEY, encoded,
                                       sizeof encoded) == 1;
  SP_ASSERT_OPENSSL(is_listed);
  const Owned<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(list.get()), OSSL_PARAM_free);
  const Owned<EVP_PKEY_CTX> maker(EVP_PKEY_CTX_new_from_name(nullptr, "EC", nullptr),
                                  EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  const bool is_made =
      EVP_PKEY_fromdata_init(maker.get()) == 1 &&
      EVP_PKEY_fromdata(maker.get(), &key, EVP_PKEY_KEYPAIR, parameters.get()) == 1;
  SP_ASSERT_OPENSSL(is_made);
  return {key, EVP_PKEY_free};
}

void add_extension(X509& certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, &certificate, nullptr, nullptr, 0);
  const Owned<X509_EXTENSION> extension(
      X509V3_EXT_nconf_nid(nullptr, &context, kind, value.c_str()), X509_EXTENSION_free);
  const bool is_added = extension && X509_add_ext(&certificate, extension.get(), -1) == 1;
  SP_ASSERT_OPENSSL(is_added);
}

// It never expires (RFC 5280, 4.1.2.5), so a wrong clock locks nobody out.
Owned<X509> unsigned_certificate(const std::string& name, EVP_PKEY& key) {
  Owned<X509> certificate(X509_new(), X509_free);
  X509* const raw = certificate.get();
  uint64_t serial = 0;  // Firefox refuses two certificates of an issuer with the same number
  const bool is_made = raw != nullptr && X509_set_version(raw, X509_VERSION_3) == 1 &&
                       RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial) == 1 &&
                       ASN1_INTEGER_set_uint64(X509_get_serialNumber(raw), serial | 1) == 1 &&
                       X509_NAME_add_entry_by_txt(X509_get_subject_name(raw), "CN", MBSTRING_ASC,
                                                  crypto::octets(as_bytes(name)),
                                                  static_cast<int>(name.size()), -1, 0) == 1 &&
                       ASN1_TIME_set_string(X509_getm_notBefore(raw), "700101000000Z") == 1 &&
                       ASN1_TIME_set_string(X509_getm_notAfter(raw), "99991231235959Z") == 1 &&
                       X509_set_pubkey(raw, &key) == 1;
  SP_ASSERT_OPENSSL(is_made);
  add_extension(*raw, nullptr, NID_subject_key_identifier, "hash");
  return certificate;
}

struct Authority {
  Owned<EVP_PKEY> key;
  std::string name;

  Owned<X509> certificate() const {
    Owned<X509> made = unsigned_certificate(name, *key);
    add_extension(*made, nullptr, NID_basic_constraints, "critical,CA:TRUE");
    add_extension(*made, nullptr, NID_key_usage, "critical,keyCertSign");
    return made;
  }

  Owned<X509> sign(Owned<X509> subject) const {
    const Owned<X509> own = certificate();
    add_extension(*subject, own.get(), NID_authority_key_identifier, "keyid:always");
    const bool is_signed =
        X509_set_issuer_name(subject.get(), X509_get_subject_name(own.get())) == 1 &&
        X509_sign(subject.get(), key.get(), EVP_sha256()) > 0;
    SP_ASSERT_OPENSSL(is_signed);
    return subject;
  }
};

std::string alternative_names(const std::vector<std::string>& hosts) {
  const auto fits_name = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.';
  };
  std::string names = fmt::format("DNS:{}", node_server_name);
  for (const std::string& host : hosts) {
    if (host.empty()) continue;
    if (Owned<ASN1_OCTET_STRING>(a2i_IPADDRESS(host.c_str()), ASN1_OCTET_STRING_free))
      names += ",IP:" + host;
    else if (std::ranges::all_of(host, fits_name))
      names += ",DNS:" + host;
  }
  return names;
}

// With its algorithm and its curve.
std::string encoded_key(const X509& certificate) {
  unsigned char* key = nullptr;
  const int size = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(&certificate), &key);
  std::string text(key, key + std::max(size, 0));
  OPENSSL_free(key);
  return text;
}

// What a node key signs.
std::string vouched_text(const X509& certificate, NodeId node, Purpose purpose) {
  return fmt::format("{} {} {} ", voucher_format, purpose_name(purpose), node) +
         encoded_key(certificate);
}

// As crypto::verify(). Each request shows the same voucher again, and checking its signature would
// cost more than the rest of the request. Whether the key is still trusted is not remembered.
bool is_signed_by(const crypto::Key& key, const std::string& text,
                  const crypto::Signature& signature) {
  constexpr size_t remembered_max = 1024;
  static std::mutex mutex;
  static std::set<std::string> verified;
  std::string all = to_hex(key) + to_hex(signature) + text;
  {
    const std::lock_guard lock(mutex);
    if (verified.contains(all)) return true;
  }
  if (!crypto::verify(key, as_bytes(text), signature)) return false;
  const std::lock_guard lock(mutex);
  if (verified.size() >= remembered_max) verified.clear();
  verified.insert(std::move(all));
  return true;
}

std::string text_in(BIO& bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(&bio, &data);
  return {data, static_cast<size_t>(size)};
}

}  // namespace

Identity node_identity(NodeId node, const std::vector<crypto::Key>& seeds, Purpose purpose,
                       const std::vector<std::string>& hosts) {
  SP_ASSERT(!seeds.empty());
  const std::string use(purpose_name(purpose));
  const std::string name = fmt::format("sp node {} {}", node, use);
  Identity identity{derive_p256(seeds.front(), use), {}};
  Owned<X509> own = unsigned_certificate(name, *identity.key);
  const std::string vouched = vouched_text(*own, node, purpose);
  std::string voucher = fmt::format("{} {}", voucher_format, node);
  std::vector<Authority> authorities;
  for (const crypto::Key& seed : seeds) {
    const crypto::KeyPair pair(seed);
    voucher += fmt::format(" {} {}", to_hex(pair.public_key().signing),
                           to_hex(pair.sign(as_bytes(vouched))));
    authorities.push_back(
        {derive_p256(seed, use + " authority"), name + " " + pair.public_key().fingerprint()});
  }
  // A comment needs no registered object identifier, and each client ignores it.
  add_extension(*own, nullptr, NID_netscape_comment, voucher);
  add_extension(*own, nullptr, NID_subject_alt_name, alternative_names(hosts));
  add_extension(*own, nullptr, NID_key_usage, "critical,digitalSignature");
  add_extension(*own, nullptr, NID_ext_key_usage, "serverAuth,clientAuth");
  const Authority& newest = authorities.front();
  identity.chain.push_back(newest.sign(std::move(own)));
  for (size_t i = 1; i < authorities.size(); ++i)
    identity.chain.push_back(authorities[i].sign(authorities[i - 1].certificate()));
  identity.chain.push_back(newest.sign(newest.certificate()));
  return identity;
}

Result<Identity> parse_identity(const std::string& chain, const std::string& key, int64_t now_s) {
  SP_TRY(Owned<EVP_PKEY> private_key, crypto::parse_private_key(key));
  SP_TRY(crypto::Chain certificates, crypto::parse_chain(chain, *private_key, now_s));
  Identity identity{std::move(private_key), std::move(certificates)};
  X509* const first = identity.chain.front().get();
  const Owned<SSL_CTX> trial(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  bool is_usable =
      SSL_CTX_use_cert_and_key(trial.get(), first, identity.key.get(), nullptr, 1) == 1;
  for (size_t i = 1; is_usable && i < identity.chain.size(); ++i)
    is_usable = SSL_CTX_add1_chain_cert(trial.get(), identity.chain[i].get()) == 1;
  if (!is_usable)
    return Error(Code::invalid, "OpenSSL refuses the certificate: " + openssl_reason());
  ERR_clear_error();
  return identity;
}

std::optional<NodeId> vouching_node(const X509& certificate, Purpose purpose,
                                    const wire::TrustList& trust) {
  const Owned<ASN1_STRING> comment(static_cast<ASN1_STRING*>(X509_get_ext_d2i(
                                       &certificate, NID_netscape_comment, nullptr, nullptr)),
                                   ASN1_STRING_free);
  if (!comment) return std::nullopt;
  const unsigned char* const data = ASN1_STRING_get0_data(comment.get());
  std::istringstream in(std::string(data, data + ASN1_STRING_length(comment.get())));
  std::string format, key_text, signature_text;
  uint32_t number = 0;
  // Only a scraper has a list with the keys of hosts.
  const uint32_t number_max =
      purpose == Purpose::metrics ? map::host_number_last : limits::nodes_max;
  if (!(in >> format >> number) || format != voucher_format || number > number_max)
    return std::nullopt;
  const auto node = static_cast<NodeId>(number);
  const auto row = trust.nodes.find(node);
  if (row == trust.nodes.end() || row->second.is_revoked) return std::nullopt;
  if (purpose == Purpose::api && (row->second.roles & map::node_role::mgmt) == 0)
    return std::nullopt;
  const std::string vouched = vouched_text(certificate, node, purpose);
  for (size_t i = 0; i < wire::own_keys_max && in >> key_text >> signature_text; ++i) {
    crypto::Key key;
    crypto::Signature signature;
    if (from_hex(key_text, key) && from_hex(signature_text, signature) &&
        trust.has_key(node, key) && is_signed_by(key, vouched, signature))
      return node;
  }
  return std::nullopt;
}

std::string pem_of(const X509& certificate) {
  const Owned<BIO> out(BIO_new(BIO_s_mem()), BIO_vfree);
  const bool is_written = PEM_write_bio_X509(out.get(), &certificate) == 1;
  SP_ASSERT_OPENSSL(is_written);
  return text_in(*out);
}

std::string pem_of(const EVP_PKEY& private_key) {
  const Owned<BIO> out(BIO_new(BIO_s_mem()), BIO_vfree);
  const bool is_written =
      PEM_write_bio_PrivateKey(out.get(), &private_key, nullptr, nullptr, 0, nullptr, nullptr) == 1;
  SP_ASSERT_OPENSSL(is_written);
  return text_in(*out);
}

crypto::Key key_digest_of(const X509& certificate) {
  return crypto::sha256(as_bytes(encoded_key(certificate)));
}

std::string fingerprint_of(const X509& certificate) {
  crypto::Key digest{};
  X509_digest(&certificate, EVP_sha256(), crypto::writable_octets(digest), nullptr);
  return to_hex(digest);
}

std::string openssl_reason() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "the connection was closed";
}

}  // namespace sp::api

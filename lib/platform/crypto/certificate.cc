#include "platform/crypto/certificate.h"

#include <openssl/evp.h>
#include <openssl/x509.h>

#include "platform/crypto/fips.h"

namespace sp::crypto {

Owned<EVP_PKEY> openssl_key(const KeyPair& pair) {
  const Key secret = pair.signing_secret();
  Owned<EVP_PKEY> key(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, octets(secret), secret.size()),
      EVP_PKEY_free);
  SP_ASSERT_OPENSSL(key != nullptr);
  return key;
}

Owned<X509> certificate_of(const KeyPair& pair) {
  const Owned<EVP_PKEY> key = openssl_key(pair);
  Owned<X509> certificate(X509_new(), X509_free);
  X509* const raw = certificate.get();
  SP_ASSERT_OPENSSL(raw != nullptr);
  X509_NAME* const name = X509_get_subject_name(raw);
  const Bytes common_name = as_bytes("sp node");
  // RFC 5280, 4.1.2.5 gives the date that means "no expiry".
  const bool is_made =
      X509_set_version(raw, X509_VERSION_3) == 1 &&
      ASN1_INTEGER_set(X509_get_serialNumber(raw), 1) == 1 &&
      X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, octets(common_name),
                                 static_cast<int>(common_name.size()), -1, 0) == 1 &&
      X509_set_issuer_name(raw, name) == 1 &&
      ASN1_TIME_set_string(X509_getm_notBefore(raw), "700101000000Z") == 1 &&
      ASN1_TIME_set_string(X509_getm_notAfter(raw), "99991231235959Z") == 1 &&
      X509_set_pubkey(raw, key.get()) == 1 && X509_sign(raw, key.get(), nullptr) > 0;
  SP_ASSERT_OPENSSL(is_made);
  return certificate;
}

std::optional<Key> signing_key_in(const X509& certificate) {
  const EVP_PKEY* const key = X509_get0_pubkey(&certificate);
  if (key == nullptr || EVP_PKEY_get_id(key) != EVP_PKEY_ED25519) return std::nullopt;
  Key signing;
  size_t size = signing.size();
  if (EVP_PKEY_get_raw_public_key(key, writable_octets(signing), &size) != 1) return std::nullopt;
  return signing;
}

}  // namespace sp::crypto

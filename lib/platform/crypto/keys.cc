#include "platform/crypto/keys.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "platform/crypto/certificate.h"
#include "platform/crypto/fips.h"

namespace sp::crypto {

namespace {

constexpr int seal_tag_bytes = 16;
static_assert(seal_overhead_bytes == sizeof(Key) + seal_tag_bytes);
static_assert(sizeof(PublicKey) == 2 * sizeof(Key));

Key public_half(const EVP_PKEY* key) {
  Key half;
  size_t size = half.size();
  SP_ASSERT_OPENSSL(EVP_PKEY_get_raw_public_key(key, writable_octets(half), &size) == 1);
  return half;
}

Owned<EVP_PKEY> sealing_key(const Key& seed) {
  const Key secret = derive_key(seed, "sp key pair 1: sealing");
  Owned<EVP_PKEY> key(
      EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, octets(secret), secret.size()),
      EVP_PKEY_free);
  SP_ASSERT_OPENSSL(key != nullptr);
  return key;
}

Owned<EVP_PKEY> foreign_key(int type, const Key& key) {
  return {EVP_PKEY_new_raw_public_key(type, nullptr, octets(key), key.size()), EVP_PKEY_free};
}

std::optional<Key> shared_secret(EVP_PKEY* own, const Key& other) {
  const Owned<EVP_PKEY> peer = foreign_key(EVP_PKEY_X25519, other);
  const Owned<EVP_PKEY_CTX> context(EVP_PKEY_CTX_new(own, nullptr), EVP_PKEY_CTX_free);
  Key secret;
  size_t size = secret.size();
  SP_ASSERT_OPENSSL(context && EVP_PKEY_derive_init(context.get()) == 1);
  if (peer && EVP_PKEY_derive_set_peer(context.get(), peer.get()) == 1 &&
      EVP_PKEY_derive(context.get(), writable_octets(secret), &size) == 1)
    return secret;
  ERR_clear_error();
  return std::nullopt;
}

// Each sealed message has a key of its own, so the nonce may be constant.
Owned<EVP_CIPHER_CTX> seal_cipher(const Key& shared, const Key& sender, const Key& receiver,
                                  std::string_view purpose, bool encrypts) {
  Writer material;
  material.raw(shared).raw(sender).raw(receiver).text(purpose);
  const Key key = derive_key(material.view(), "sp sealed message 1");
  constexpr std::array<std::byte, 12> nonce{};
  Owned<EVP_CIPHER_CTX> cipher(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  SP_ASSERT_OPENSSL(cipher && EVP_CipherInit_ex(cipher.get(), EVP_aes_256_gcm(), nullptr,
                                                octets(key), octets(nonce), encrypts ? 1 : 0) == 1);
  return cipher;
}

bool run_cipher(EVP_CIPHER_CTX* cipher, Bytes in, MutableBytes out) {
  int size = 0;
  unsigned char nothing = 0;  // GCM has no padding
  return (in.empty() || EVP_CipherUpdate(cipher, writable_octets(out), &size, octets(in),
                                         static_cast<int>(in.size())) == 1) &&
         EVP_CipherFinal_ex(cipher, &nothing, &size) == 1;
}

}  // namespace

Key sha256(Bytes message) {
  Key digest;
  SP_ASSERT_OPENSSL(EVP_Digest(message.data(), message.size(), writable_octets(digest), nullptr,
                               EVP_sha256(), nullptr) == 1);
  return digest;
}

Key derive_key(Bytes secret, std::string_view purpose) {
  const Owned<EVP_PKEY_CTX> owner(EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY_CTX* const context = owner.get();
  Key key;
  size_t size = key.size();
  const bool is_derived =
      context != nullptr && EVP_PKEY_derive_init(context) == 1 &&
      EVP_PKEY_CTX_set_hkdf_md(context, EVP_sha256()) == 1 &&
      EVP_PKEY_CTX_set1_hkdf_key(context, octets(secret), static_cast<int>(secret.size())) == 1 &&
      EVP_PKEY_CTX_add1_hkdf_info(context, octets(as_bytes(purpose)),
                                  static_cast<int>(purpose.size())) == 1 &&
      EVP_PKEY_derive(context, writable_octets(key), &size) == 1;
  SP_ASSERT_OPENSSL(is_derived);
  return key;
}

std::string PublicKey::text() const { return to_hex(struct_bytes(*this)); }

std::optional<PublicKey> PublicKey::parse(std::string_view text) {
  PublicKey key;
  if (!from_hex(text, std::as_writable_bytes(std::span(&key, 1)))) return std::nullopt;
  return key;
}

std::string PublicKey::fingerprint() const {
  return to_hex(sha256(struct_bytes(*this))).substr(0, 32);
}

KeyPair::KeyPair(const Key& seed) : seed_(seed) {
  public_.signing = public_half(openssl_key(*this).get());
  public_.sealing = public_half(sealing_key(seed_).get());
}

Key KeyPair::signing_secret() const { return derive_key(seed_, "sp key pair 1: signing"); }

Signature KeyPair::sign(Bytes message) const {
  const Owned<EVP_PKEY> key = openssl_key(*this);
  const Owned<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  Signature signature;
  size_t size = signature.size();
  SP_ASSERT_OPENSSL(context &&
                    EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1);
  SP_ASSERT_OPENSSL(EVP_DigestSign(context.get(), writable_octets(signature), &size,
                                   octets(message), message.size()) == 1);
  return signature;
}

bool verify(const Key& signing, Bytes message, const Signature& signature) {
  const Owned<EVP_PKEY> key = foreign_key(EVP_PKEY_ED25519, signing);
  const Owned<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  if (key && context &&
      EVP_DigestVerifyInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
      EVP_DigestVerify(context.get(), octets(signature), signature.size(), octets(message),
                       message.size()) == 1)
    return true;
  ERR_clear_error();
  return false;
}

// The result is the public half of a key for this message, the encrypted message, and the tag.
std::optional<std::vector<std::byte>> seal(const Key& sealing, Bytes message,
                                           std::string_view purpose, const Key& random) {
  const Owned<EVP_PKEY> own = sealing_key(random);
  const auto shared = shared_secret(own.get(), sealing);
  if (!shared) return std::nullopt;
  const Key sender = public_half(own.get());
  std::vector<std::byte> sealed(message.size() + seal_overhead_bytes);
  std::ranges::copy(sender, sealed.begin());
  const auto cipher = seal_cipher(*shared, sender, sealing, purpose, true);
  SP_ASSERT_OPENSSL(run_cipher(cipher.get(), message, MutableBytes(sealed).subspan(sender.size())));
  SP_ASSERT_OPENSSL(EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, seal_tag_bytes,
                                        MutableBytes(sealed).last(seal_tag_bytes).data()) == 1);
  return sealed;
}

std::optional<std::vector<std::byte>> KeyPair::unseal(Bytes sealed,
                                                      std::string_view purpose) const {
  if (sealed.size() < seal_overhead_bytes) return std::nullopt;
  const auto sender = load<Key>(sealed);
  const auto shared = shared_secret(sealing_key(seed_).get(), sender);
  if (!shared) return std::nullopt;
  auto tag = load<std::array<std::byte, seal_tag_bytes>>(sealed.last(seal_tag_bytes));
  const auto cipher = seal_cipher(*shared, sender, public_.sealing, purpose, false);
  SP_ASSERT_OPENSSL(
      EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_SET_TAG, seal_tag_bytes, tag.data()) == 1);
  std::vector<std::byte> message(sealed.size() - seal_overhead_bytes);
  if (run_cipher(cipher.get(), sealed.subspan(sender.size(), message.size()), message))
    return message;
  ERR_clear_error();
  return std::nullopt;
}

}  // namespace sp::crypto

#include "cluster/wire/secrets.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <memory>

#include "platform/crypto/fips.h"

namespace sp::wire {
namespace {

using Number = std::unique_ptr<BIGNUM, decltype(&BN_clear_free)>;

const EVP_MD* method_of(Hash hash) {
  switch (hash) {
    case Hash::md5: return EVP_md5();
    case Hash::sha1: return EVP_sha1();
    case Hash::sha256: return EVP_sha256();
    case Hash::sha384: return EVP_sha384();
    case Hash::sha512: return EVP_sha512();
    case Hash::sha3_256: break;
  }
  return EVP_sha3_256();
}

const unsigned char* octets(Bytes bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.empty() ? as_bytes("").data() : bytes.data());
}
unsigned char* room_in(Secret& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

Secret joined(std::initializer_list<Bytes> parts) {
  Secret all;
  for (const Bytes part : parts) all.insert(all.end(), part.begin(), part.end());
  return all;
}

Number number_of(Bytes bytes) {
  return {BN_bin2bn(octets(bytes), static_cast<int>(bytes.size()), nullptr), BN_clear_free};
}

Number prime_of(uint32_t bits) {
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      EVP_PKEY_CTX_new_from_name(nullptr, "DH", nullptr), EVP_PKEY_CTX_free);
  const std::string group = "ffdhe" + std::to_string(bits);
  EVP_PKEY* parameters = nullptr;
  BIGNUM* prime = nullptr;
  const bool found = context != nullptr && EVP_PKEY_paramgen_init(context.get()) == 1 &&
                     EVP_PKEY_CTX_set_group_name(context.get(), group.c_str()) == 1 &&
                     EVP_PKEY_paramgen(context.get(), &parameters) == 1 &&
                     EVP_PKEY_get_bn_param(parameters, OSSL_PKEY_PARAM_FFC_P, &prime) == 1;
  EVP_PKEY_free(parameters);
  SP_ASSERT_OPENSSL(found);
  return {prime, BN_clear_free};
}

Secret power(const Number& base, Bytes exponent, const Number& prime) {
  const std::unique_ptr<BN_CTX, decltype(&BN_CTX_free)> context(BN_CTX_new(), BN_CTX_free);
  const Number result(BN_new(), BN_clear_free);
  Secret out(static_cast<size_t>(BN_num_bytes(prime.get())));
  const bool made = BN_mod_exp_mont_consttime(result.get(), base.get(), number_of(exponent).get(),
                                              prime.get(), context.get(), nullptr) == 1 &&
                    BN_bn2binpad(result.get(), room_in(out), static_cast<int>(out.size())) > 0;
  SP_ASSERT_OPENSSL(made);
  return out;
}

}  // namespace

size_t size_of(Hash hash) { return static_cast<size_t>(EVP_MD_get_size(method_of(hash))); }

Secret digest(Hash hash, std::initializer_list<Bytes> parts) {
  const Secret all = joined(parts);
  Secret out(size_of(hash));
  const int made =
      EVP_Digest(octets(all), all.size(), room_in(out), nullptr, method_of(hash), nullptr);
  SP_ASSERT_OPENSSL(made == 1);
  return out;
}

Secret hmac(Hash hash, Bytes key, std::initializer_list<Bytes> parts) {
  const Secret all = joined(parts);
  Secret out(size_of(hash));
  const auto* const made = HMAC(method_of(hash), octets(key), static_cast<int>(key.size()),
                                octets(all), all.size(), room_in(out), nullptr);
  SP_ASSERT_OPENSSL(made != nullptr);
  return out;
}

Secret dh_public(uint32_t bits, Bytes own) {
  constexpr std::byte generator{2};
  return power(number_of({&generator, 1}), own, prime_of(bits));
}

std::optional<Secret> dh_shared(uint32_t bits, Bytes own, Bytes of_peer) {
  const Number prime = prime_of(bits), peer = number_of(of_peer);
  const Number last(BN_dup(prime.get()), BN_clear_free);
  BN_sub_word(last.get(), 1);
  if (BN_cmp(peer.get(), BN_value_one()) <= 0 || BN_cmp(peer.get(), last.get()) >= 0)
    return std::nullopt;
  return power(peer, own, prime);
}

std::string to_base64(Bytes bytes) {
  Secret out((bytes.size() + 2) / 3 * 4 + 1);
  const int size = EVP_EncodeBlock(room_in(out), octets(bytes), static_cast<int>(bytes.size()));
  return std::string(as_text(out).substr(0, static_cast<size_t>(size)));
}

std::optional<Secret> from_base64(std::string_view text) {
  Secret out(text.size() / 4 * 3 + 3);
  const int size =
      EVP_DecodeBlock(room_in(out), octets(as_bytes(text)), static_cast<int>(text.size()));
  const size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  if (size < static_cast<int>(padding)) return std::nullopt;
  out.resize(static_cast<size_t>(size) - padding);
  if (to_base64(out) != text) return std::nullopt;
  return out;
}

}  // namespace sp::wire

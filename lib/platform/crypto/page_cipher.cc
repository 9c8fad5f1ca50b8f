#include "platform/crypto/page_cipher.h"

#include <openssl/evp.h>

#include "platform/base/assert.h"
#include "platform/crypto/fips.h"

namespace sp::crypto {

namespace {

Owned<EVP_CIPHER_CTX> xts_context(const Key& key, bool encrypts) {
  const std::array<Key, 2> keys{derive_key(key, "sp disk 1: data"),
                                derive_key(key, "sp disk 1: tweak")};
  Owned<EVP_CIPHER_CTX> context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  SP_ASSERT_OPENSSL(context != nullptr);
  SP_ASSERT_OPENSSL(EVP_CipherInit_ex(context.get(), EVP_aes_256_xts(), nullptr,
                                      octets(struct_bytes(keys)), nullptr, encrypts ? 1 : 0) == 1);
  return context;
}

void run_xts(EVP_CIPHER_CTX* context, uint64_t number, Bytes in, MutableBytes out) {
  SP_ASSERT(in.size() == PageCipher::page_bytes && out.size() == in.size());
  constexpr int same_direction = -1;
  const std::array<uint64_t, 2> tweak{number, 0};
  int size = 0;
  SP_ASSERT_OPENSSL(EVP_CipherInit_ex(context, nullptr, nullptr, nullptr,
                                      octets(struct_bytes(tweak)), same_direction) == 1);
  SP_ASSERT_OPENSSL(EVP_CipherUpdate(context, writable_octets(out), &size, octets(in),
                                     static_cast<int>(in.size())) == 1);
}

}  // namespace

PageCipher::PageCipher(const Key& key)
    : encrypting_(xts_context(key, true)), decrypting_(xts_context(key, false)) {}

void PageCipher::encrypt(uint64_t number, Bytes page, MutableBytes into) const {
  run_xts(encrypting_.get(), number, page, into);
}

void PageCipher::decrypt(uint64_t number, MutableBytes page) const {
  run_xts(decrypting_.get(), number, page, page);
}

}  // namespace sp::crypto

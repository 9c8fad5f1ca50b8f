// PageCipher: AES-256-XTS (IEEE 1619) for pages of 4096 bytes. The tweak is the number of the page.
// Each 16 bytes of the result depend only on the same 16 bytes of the input, so a torn write stays
// torn by sectors. It detects no change. Thread rule: one thread at a time.
#pragma once
#include "platform/crypto/certificate.h"

struct evp_cipher_ctx_st;

namespace sp::crypto {

class PageCipher {
 public:
  static constexpr size_t page_bytes = 4096;

  explicit PageCipher(const Key& key);  // both keys of XTS are derived from it

  void encrypt(uint64_t number, Bytes page, MutableBytes into) const;
  void decrypt(uint64_t number, MutableBytes page) const;

 private:
  Owned<evp_cipher_ctx_st> encrypting_;
  Owned<evp_cipher_ctx_st> decrypting_;
};

}  // namespace sp::crypto

// The refusal of FIPS mode. In that mode OpenSSL lacks algorithms that node keys, TLS between the
// services and sealed disk keys need. A program stops at its first use of one, so commands that
// need none still work. No state, any thread.
#pragma once

namespace sp::crypto {

// In FIPS mode, explains the refusal and exits with code 1. Otherwise it is a failed assertion.
[[noreturn]] void openssl_failed(const char* file, int line, const char* expression) noexcept;

}  // namespace sp::crypto

// SP_ASSERT for a call of OpenSSL that no input can make fail.
#define SP_ASSERT_OPENSSL(condition)                                \
  do {                                                              \
    if (!(condition)) [[unlikely]]                                  \
      ::sp::crypto::openssl_failed(__FILE__, __LINE__, #condition); \
  } while (0)

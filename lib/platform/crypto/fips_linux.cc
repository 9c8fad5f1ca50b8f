#include <openssl/evp.h>
#include <openssl/provider.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "platform/base/assert.h"
#include "platform/crypto/fips.h"

namespace sp::crypto {

void openssl_failed(const char* file, int line, const char* expression) noexcept {
  if (EVP_default_properties_is_fips_enabled(nullptr) != 1 &&
      OSSL_PROVIDER_available(nullptr, "fips") != 1)
    assertion_failed(file, line, expression);
  std::fprintf(stderr,
               "%s: OpenSSL is in FIPS mode on this host, and sp needs algorithms that this mode "
               "forbids, such as X25519. Turn FIPS mode off, or use another host.\n",
               program_invocation_short_name);
  // Other threads still run, so no destructors may.
  std::_Exit(EXIT_FAILURE);
}

}  // namespace sp::crypto

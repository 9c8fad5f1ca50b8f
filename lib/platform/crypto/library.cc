#include "platform/crypto/library.h"

#include <openssl/crypto.h>

namespace sp::crypto {

LibraryVersion library_version() { return {OPENSSL_version_major(), OPENSSL_version_minor()}; }

}  // namespace sp::crypto

// The version of the OpenSSL that this process has loaded. Thread rule: any thread.
#pragma once

namespace sp::crypto {

struct LibraryVersion {
  unsigned major = 0, minor = 0;
};
LibraryVersion library_version();

}  // namespace sp::crypto

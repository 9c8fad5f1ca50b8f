// Secrets in the name of a source of qemu-img: the password and the query of a URL, and a key of
// Ceph. Pure functions.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::replicate {

bool has_secret(const std::string& source);

// The error without the secrets of `source`, and without control characters, which an image can
// put into the names of files.
Error fit_to_print(const Error& error, const std::string& source);

}  // namespace sp::replicate

// A token as people copy it from settings and headers. Pure.
#pragma once
#include <string_view>

namespace sp::api {

constexpr size_t token_bytes_min = 8, token_bytes_max = 256;

// Removes a name such as "export SP_AUTH_TOKEN=" or "token: ", the start of the HTTP header, and
// quotes. The result is a part of `text`.
std::string_view bare_token(std::string_view text);

}  // namespace sp::api

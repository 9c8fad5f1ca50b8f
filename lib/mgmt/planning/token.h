// The token that requests carry: what the HTTP server looks at before it reads a body, and the Api
// for every request.
#pragma once
#include <string_view>

#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// Takes as long for every wrong token of the right length: the answer's time tells nothing about
// the bytes. An empty one is never right.
inline bool same_secret(std::string_view a, std::string_view b) {
  if (a.size() != b.size() || b.empty()) return false;
  unsigned char difference = 0;
  for (size_t i = 0; i < a.size(); ++i) difference |= static_cast<unsigned char>(a[i] ^ b[i]);
  return difference == 0;
}

inline constexpr std::string_view no_valid_token =
    "the request carries no valid token: send the header 'Authorization: Storpool v1:TOKEN'; "
    "commands take it from the token_file of sp.toml";

}  // namespace sp::mgmt

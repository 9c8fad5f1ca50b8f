#include "api/token_text.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "platform/base/text.h"

namespace sp::api {

namespace {

bool is_name_for_token(std::string_view text) {
  const std::string name = lower_case(text.substr(0, text.find_last_not_of(" \t") + 1));
  return name.ends_with("token") &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_- ") == std::string::npos;
}

}  // namespace

std::string_view bare_token(std::string_view text) {
  for (const std::string_view start : {"Authorization: ", "Storpool v1:"})
    if (text.starts_with(start)) text.remove_prefix(start.size());
  const size_t sign = text.find_first_of("=:");
  if (sign != std::string_view::npos && is_name_for_token(text.substr(0, sign)))
    text.remove_prefix(std::min(text.find_first_not_of(" \t", sign + 1), text.size()));
  const bool is_quoted =
      text.size() >= 2 && text.find_first_of("\"'`") == 0 && text.front() == text.back();
  return is_quoted ? text.substr(1, text.size() - 2) : text;
}

}  // namespace sp::api

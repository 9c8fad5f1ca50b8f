#include "tools/volume/source_secrets.h"

#include <algorithm>
#include <string_view>
#include <vector>

namespace sp::replicate {

namespace {

// What follows the first `mark`, up to one of `ends`.
std::string_view text_after(std::string_view text, std::string_view mark, std::string_view ends) {
  const size_t at = text.find(mark);
  if (at == std::string_view::npos) return {};
  text.remove_prefix(at + mark.size());
  return text.substr(0, text.find_first_of(ends));
}

// In a "json:" source, a quotation mark ends each value.
std::vector<std::string_view> secrets_of(std::string_view source) {
  std::vector<std::string_view> secrets{text_after(source, ":key=", ":\"")};
  const std::string_view url = text_after(source, "://", source.starts_with("json:") ? "\"" : "");
  // A password may contain an unescaped '/' or '@'. iSCSI separates it with '%'.
  const size_t separator = url.find_first_of(":%/"), host = url.rfind('@');
  if (host != std::string_view::npos && separator < host && url[separator] != '/')
    secrets.push_back(url.substr(separator + 1, host - separator - 1));
  // The query of a signed URL is its secret.
  const std::string_view query = text_after(url, "?", "");
  if (!query.starts_with("socket=") && !query.starts_with("host_key_check="))
    secrets.push_back(query);
  for (const std::string_view member : {"\"password\"", "\"cookie\""})
    secrets.push_back(text_after(text_after(source, member, ""), "\"", "\""));
  std::erase(secrets, std::string_view());
  return secrets;
}

}  // namespace

bool has_secret(const std::string& source) { return !secrets_of(source).empty(); }

Error fit_to_print(const Error& error, const std::string& source) {
  constexpr std::string_view mask = "***";
  std::string text = error.message();
  for (const std::string_view secret : secrets_of(source)) {
    for (size_t at = 0; (at = text.find(secret, at)) != std::string::npos; at += mask.size())
      text.replace(at, secret.size(), mask);
  }
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\n') || c == 0x7f; };
  std::replace_if(text.begin(), text.end(), is_control, '?');
  return Error(error.code(), text);
}

}  // namespace sp::replicate

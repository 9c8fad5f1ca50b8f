#include "tools/cli/token_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "api/token_text.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr size_t issued_digits_min = 32, ruler_characters_max = 3;

bool fits_token(char c) { return c > ' ' && c < 0x7f; }

bool has_token_form(std::string_view text) {
  return text.size() >= api::token_bytes_min && text.size() <= api::token_bytes_max &&
         std::ranges::all_of(text, fits_token);
}

// Those of the form sp_ID_SECRET, wherever they stand.
std::set<std::string> issued_tokens_in(std::string_view text) {
  std::set<std::string> tokens;
  for (size_t at = text.find("sp_"); at < text.size(); at = text.find("sp_", at + 1)) {
    const size_t bar = text.find_first_not_of("0123456789", at + 3);
    if (bar >= text.size() || bar == at + 3 || text[bar] != '_') continue;
    const size_t end = std::min(text.find_first_not_of("0123456789abcdef", bar + 1), text.size());
    if (end - bar > issued_digits_min) tokens.emplace(text.substr(at, end - at));
  }
  return tokens;
}

// Anybody can guess it: a ruler, an empty value, or another setting of storpool.conf.
bool is_never_token(std::string_view line) {
  const std::string_view bare = api::bare_token(line);
  if (bare.starts_with("SP_") && bare.find('=') < bare.size()) return true;
  return std::ranges::all_of(bare, [](unsigned char c) { return std::ispunct(c) != 0; }) &&
         std::set(bare.begin(), bare.end()).size() <= ruler_characters_max;
}

bool is_remark(const Line& line) {
  const std::string& text = line.text;
  const auto is_between = [&text](std::string_view before, std::string_view after) {
    return text.starts_with(before) && text.ends_with(after);
  };
  return is_comment(text) || is_never_token(text) || is_between("[", "]") || text.ends_with(':') ||
         is_between("--", "--") || is_between("==", "==") || text.starts_with("```");
}

bool says_token(std::string_view text) {
  return text.find("token") < text.size() || text.find("TOKEN") < text.size();
}

bool consists_of(std::string_view text, int (*is_of_class)(int), std::string_view others) {
  return std::ranges::all_of(text, [&](char c) {
    return is_of_class(static_cast<unsigned char>(c)) != 0 || others.find(c) < others.size();
  });
}

// A password may begin with '$' too, so only what reads as a variable counts.
bool is_placeholder(std::string_view text) {
  if (!says_token(text)) return false;
  if (!text.starts_with('$')) return text.starts_with('<') && text.ends_with('>');
  const std::string_view name = text.substr(1);
  return name.starts_with('{') || name.starts_with('(') || name.starts_with("env:") ||
         consists_of(name, isupper, "_0123456789") || consists_of(name, isalpha, "_");
}

bool has_letters_and_digits(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return std::isalpha(c) != 0; }) &&
         std::ranges::any_of(text, [](unsigned char c) { return std::isdigit(c) != 0; });
}

// Hex digits, base64 or a UUID.
bool looks_generated(std::string_view text) {
  constexpr size_t unbroken_size_min = 16, size_min = 32;
  return text.size() >= (consists_of(text, isalnum, "+/=") ? unbroken_size_min : size_min);
}

// A note below a password that looks like a comment or a heading must not become the token.
bool could_be_password_and_note(std::string_view top, std::string_view below) {
  if (!has_token_form(top) || is_never_token(top) || !has_letters_and_digits(top)) return false;
  if (!has_letters_and_digits(below)) return true;
  const bool is_labelled = says_token(top) || api::bare_token(below) != below;
  return !is_labelled && !looks_generated(below);
}

Result<std::string> token_of_line(const Line& line) {
  const auto refuse = [&line](const std::string& why) {
    return Error(Code::invalid, fmt::format("line {} {}", line.number, why));
  };
  const std::string_view bare = api::bare_token(line.text);
  if (bare.starts_with("{\"")) return refuse("is JSON without a token of sp-token");
  if (is_placeholder(bare)) return refuse("is a placeholder");
  if (has_token_form(bare)) return std::string(bare);
  if (has_token_form(line.text)) return line.text;
  if (std::ranges::all_of(bare, fits_token))
    return refuse(fmt::format("has {} characters", bare.size()));
  return refuse("has " + first_wrong(line.text, fits_token));
}

}  // namespace

Result<std::string> parse_token_file(std::string_view text) {
  std::vector<Line> lines = filled_lines(text);
  if (lines.empty()) return Error(Code::invalid, "it is empty");
  const Line top = lines.front();
  for (Line& line : lines) line.text = without_trailing_comment(line.text);
  std::erase_if(lines, is_remark);

  Result<std::string> token =
      Error(Code::invalid, "it has only comments, headings or empty values");
  std::set<std::string> issued;
  if (!lines.empty()) {
    token = token_of_line(lines.front());
    issued = issued_tokens_in(lines.front().text);
  }
  if (!token.ok() && issued.empty())  // such as a command with its output
    for (const Line& line : lines) issued.merge(issued_tokens_in(line.text));
  if (issued.size() > 1) return Error(Code::invalid, "it has several tokens");
  if (!issued.empty()) return *issued.begin();
  if (token.ok() && lines.front().number != top.number &&
      could_be_password_and_note(top.text, lines.front().text))
    return Error(Code::invalid,
                 fmt::format("line {} or line {} could be the token; remove the other", top.number,
                             lines.front().number));
  if (token.ok()) return token;

  // A password may begin with '#'. It counts if nothing else in the file is meant as the token.
  const auto is_prose = [](const Line& line) { return line.text.find(' ') < line.text.size(); };
  const bool is_password = has_token_form(top.text) && !is_never_token(top.text) &&
                           issued_tokens_in(text).empty() && std::ranges::all_of(lines, is_prose);
  return is_password ? token_of_line(top) : token;
}

}  // namespace sp::cli

#include "platform/base/units.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <optional>

#include "platform/base/limits.h"

namespace sp {

namespace {

Error bad(std::string_view what, std::string_view text, std::string_view forms) {
  return {Code::invalid, fmt::format("'{}' is not a {}: write {}", text, what, forms)};
}

// As it comes out of a table, or of a file with the line ends of Windows.
std::string_view without_blanks_around(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

// Splits "12.5abc" into 12.5 and "abc". False when there is no number in front.
bool split_number(std::string_view text, double& number, std::string_view& suffix) {
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), number, std::chars_format::fixed);
  if (error != std::errc() || number < 0 || !std::isfinite(number)) return false;
  suffix = text.substr(static_cast<size_t>(end - text.data()));
  while (!suffix.empty() && suffix.front() == ' ') suffix.remove_prefix(1);
  return true;
}

bool same_word(std::string_view a, std::string_view lower_case) {
  return std::equal(a.begin(), a.end(), lower_case.begin(), lower_case.end(),
                    [](char x, char y) { return (x >= 'A' && x <= 'Z' ? x | 0x20 : x) == y; });
}

constexpr std::string_view size_letters = "kmgtp";

// Of 1024, for "", "B", "k", "Mi", "GB", "gib"; -1: none of these. "Gb" could mean bits.
int power_of(std::string_view suffix) {
  if (suffix.empty() || suffix == "B") return 0;
  const auto at = size_letters.find(static_cast<char>(suffix[0] | 0x20));
  if (at == std::string_view::npos) return -1;
  const std::string_view rest = suffix.substr(1);
  const bool bits = suffix[0] < 'a' && rest == "b";
  const bool known =
      rest.empty() || same_word(rest, "i") || same_word(rest, "b") || same_word(rest, "ib");
  return known && !bits ? static_cast<int>(at) + 1 : -1;
}

// What somebody means who writes "1,5G", "10 megabytes" or "1Gb". "1,500" could be two things.
std::optional<std::string> nearest_size(std::string_view text) {
  std::string plain(text);
  const size_t comma = plain.find(',');
  if (comma != std::string::npos) plain[comma] = '.';
  double number = 0;
  std::string_view suffix;
  if (!split_number(plain, number, suffix) || suffix.find(',') != std::string_view::npos)
    return std::nullopt;
  const std::string digits = plain.substr(0, plain.size() - suffix.size());
  if (comma != std::string::npos && digits.find_last_not_of(' ') == comma + 3) return std::nullopt;
  const auto letter = suffix.empty() ? std::string_view::npos
                                     : size_letters.find(static_cast<char>(suffix[0] | 0x20));
  const bool is_word = suffix.size() == 1 || same_word(suffix.substr(1), "b") ||
                       suffix.find("byte") != std::string_view::npos;
  if (letter == std::string_view::npos || !is_word) return std::nullopt;
  return digits.substr(0, digits.find_last_not_of(' ') + 1) + "KMGTP"[letter];
}

}  // namespace

Result<uint64_t> parse_size(std::string_view text) {
  text = without_blanks_around(text);
  constexpr std::string_view forms = "a number with k, M, G, T or P, like 4k, 10M or 2GiB";
  const auto refused = [&] {
    return bad("size", text, nearest_size(text).value_or(std::string(forms)));
  };
  double number = 0;
  std::string_view suffix;
  if (!split_number(text, number, suffix)) return refused();
  const int power = power_of(suffix);
  if (power < 0) return refused();
  const double bytes = std::ldexp(number, 10 * power);
  if (bytes > 0x1p62) return bad("size", text, "less than 4096P");
  if (power == 0 && bytes != std::floor(bytes)) return bad("size", text, "a whole number of bytes");
  // Doubles are exact to 2^53 only; whole numbers without a fraction are parsed exactly.
  if (text.find('.') == std::string_view::npos) {
    uint64_t whole = 0;
    std::from_chars(text.data(), text.data() + text.size(), whole);
    return whole << (10 * power);
  }
  return static_cast<uint64_t>(std::ceil(bytes));
}

Result<uint64_t> parse_room(std::string_view text) {
  SP_TRY(const uint64_t bytes, parse_size(text));
  return (bytes + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
}

Result<std::chrono::microseconds> parse_duration(std::string_view text) {
  text = without_blanks_around(text);
  constexpr std::string_view forms = "a number with us, ms, s, m, h, d or w, like 500ms or 10m";
  double number = 0;
  std::string_view suffix;
  if (!split_number(text, number, suffix)) return bad("duration", text, forms);
  constexpr struct {
    std::string_view words[4];
    double scale;
  } units[] = {
      {{"us"}, 1},
      {{"ms"}, 1e3},
      {{"s", "sec", "second", "seconds"}, 1e6},
      {{"m", "min", "minute", "minutes"}, 60e6},
      {{"h", "hour", "hours"}, 3600e6},
      {{"d", "day", "days"}, 86400e6},
      {{"w", "week", "weeks"}, 7 * 86400e6},
  };
  double scale = suffix.empty() && number == 0 ? 1 : 0;
  for (const auto& unit : units)
    for (const std::string_view word : unit.words)
      if (!suffix.empty() && suffix == word) scale = unit.scale;
  if (scale == 0) return bad("duration", text, forms);
  if (number * scale > 1e18) return bad("duration", text, "less than 30 000 years");
  return std::chrono::microseconds(std::llround(number * scale));
}

std::string format_size(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  constexpr std::string_view units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  while (value >= 1024 && unit + 1 < std::size(units)) {
    value /= 1024;
    ++unit;
  }
  return value == std::floor(value) ? fmt::format("{:.0f} {}", value, units[unit])
                                    : fmt::format("{:.1f} {}", value, units[unit]);
}

std::string format_duration(std::chrono::nanoseconds duration) {
  const double ns = static_cast<double>(duration.count());
  if (ns < 1e3) return fmt::format("{} ns", duration.count());
  if (ns < 1e6) return fmt::format("{:.1f} us", ns / 1e3);
  if (ns < 1e9) return fmt::format("{:.1f} ms", ns / 1e6);
  if (ns < 60e9) return fmt::format("{:.1f} s", ns / 1e9);
  const auto seconds = std::llround(ns / 1e9);
  if (seconds < 3600) return fmt::format("{} m {} s", seconds / 60, seconds % 60);
  return fmt::format("{} h {} m", seconds / 3600, seconds / 60 % 60);
}

Result<uint64_t> parse_number(std::string_view text, uint64_t max) {
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (text.empty() || error != std::errc() || end != text.data() + text.size())
    return Error(Code::invalid, fmt::format("'{}' is not a whole number", text));
  if (value > max)
    return Error(Code::invalid, fmt::format("{} is too large: at most {}", text, max));
  return value;
}

}  // namespace sp

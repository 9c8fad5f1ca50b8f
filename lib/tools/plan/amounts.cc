#include "tools/plan/amounts.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "platform/base/text.h"

namespace sp::plan {
namespace {

constexpr uint64_t amount_max = uint64_t{1} << 60, terabyte = 1'000'000'000'000;

// Of "", "k", "ki", "m" and so on.
std::optional<uint64_t> factor_of(std::string_view prefix) {
  if (prefix.empty()) return 1;
  const size_t power = std::string_view("kmgtp").find(prefix.front());
  if (power == std::string_view::npos || (prefix.size() > 1 && prefix.substr(1) != "i"))
    return std::nullopt;
  uint64_t factor = 1;
  for (size_t i = 0; i <= power; ++i) factor *= prefix.size() > 1 ? 1024 : 1000;
  return factor;
}

std::optional<uint64_t> bytes_in(std::string_view unit) {
  const std::string word = lower_case(unit);
  if (word == "bytes") return 1;
  if (!word.ends_with('b')) return std::nullopt;
  return factor_of(std::string_view(word).substr(0, word.size() - 1));
}

struct Amount {
  std::string_view number, unit;
};

Amount amount_of(std::string_view text) {
  text = trimmed(text);
  const size_t end = std::min(text.find_first_not_of("0123456789.,"), text.size());
  return {text.substr(0, end), trimmed(text.substr(end))};
}

// One point or comma is the decimal mark. Several equal ones separate thousands.
Result<uint64_t> value_of(std::string_view text, std::string_view number, uint64_t factor) {
  const auto wrong = [text](const std::string& why) {
    return Error(Code::invalid, fmt::format("'{}' {}", text, why));
  };
  std::vector<std::string> groups(1);
  for (const char c : number) {
    if (c == '.' || c == ',')
      groups.emplace_back();
    else
      groups.back() += c;
  }
  const auto has_three = [](const std::string& group) { return group.size() == 3; };
  const bool thousands = groups.size() > 1 && groups[0].size() <= 3 &&
                         !groups[0].starts_with('0') &&
                         std::all_of(groups.begin() + 1, groups.end(), has_three);
  const bool mixed =
      number.find('.') != std::string_view::npos && number.find(',') != std::string_view::npos;
  if (groups.front().empty() || groups.back().empty() || mixed || (groups.size() > 2 && !thousands))
    return wrong("has no number such as 960 or 3.84");
  if (groups.size() == 2 && thousands && (factor < terabyte || number.find(',') != number.npos))
    return wrong(fmt::format("can mean {0}{1} or {0} and a fraction; write {0}{1} or {0}.{1}0",
                             groups[0], groups[1]));
  __extension__ using Wide = unsigned __int128;
  Wide value = 0, divisor = 1;
  for (const std::string& group : groups)
    for (const char digit : group)
      if ((value = value * 10 + static_cast<unsigned>(digit - '0')) > UINT64_MAX)
        return wrong("has too many digits");
  if (groups.size() == 2 && groups[1].size() > 30) return wrong("has too many digits");
  for (size_t i = 0; groups.size() == 2 && i < groups[1].size(); ++i) divisor *= 10;
  value = value * factor / divisor;
  if (value > amount_max) return wrong("is too large");
  if (value == 0) return wrong("must be more than 0");
  return static_cast<uint64_t>(value);
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  for (size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view blank : {" ", "\t", "\r", "\n", "\u00a0", "\u202f", "\ufeff"}) {
      if (text.starts_with(blank)) text.remove_prefix(blank.size());
      if (text.ends_with(blank)) text.remove_suffix(blank.size());
    }
  }
  return text;
}

bool is_unit_of_bytes(std::string_view word) { return bytes_in(word).has_value(); }

Result<uint64_t> parse_bytes(std::string_view text, std::string_view unit) {
  const Amount amount = amount_of(text);
  if (!amount.unit.empty()) unit = amount.unit;
  if (const auto factor = unit.empty() ? 1 : bytes_in(unit); factor && !amount.number.empty())
    return value_of(text, amount.number, *factor);
  if (unit.size() == 1 && factor_of(lower_case(unit)) && !amount.number.empty())
    return Error(Code::invalid,
                 fmt::format("'{0}' can mean powers of 1000 or of 1024; write {1}{2}B or {1}{2}iB",
                             text, amount.number, unit));
  return Error(Code::invalid, fmt::format("'{}' is not a size such as 3.84TB or 4TiB", text));
}

Result<uint64_t> parse_speed(std::string_view text) {
  auto [number, unit] = amount_of(text);
  if (unit.ends_with("/s")) unit.remove_suffix(2);
  const bool bits = lower_case(unit).ends_with("bit");
  const auto factor = bits                  ? factor_of(lower_case(unit.substr(0, unit.size() - 3)))
                      : unit.ends_with('B') ? bytes_in(unit)
                                            : std::nullopt;
  if (!factor || number.empty())
    return Error(Code::invalid,
                 fmt::format("'{}' is not a speed such as 500MB/s or 25Gbit/s", text));
  SP_TRY(const uint64_t value, value_of(text, number, *factor));
  const uint64_t bytes = bits ? value / 8 : value;
  if (bytes < 1'000'000)
    return Error(Code::invalid, fmt::format("'{}' is too slow; the least is 1MB/s", text));
  return bytes;
}

}  // namespace sp::plan

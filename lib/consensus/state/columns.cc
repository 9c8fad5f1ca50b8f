#include "consensus/state/columns.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "cluster/map/system_rules.h"

namespace sp::state {
namespace {

constexpr std::string_view kinds[] = {"", "beacon", "server", "client", "mgmt"};
constexpr std::string_view rights_names[] = {"", "ro", "rw"};
constexpr std::string_view state_names[] = {"", "requested", "ready", "detaching", "offered"};
constexpr std::string_view phase_names[] = {"", "copying", "settling", "held", "switched"};
constexpr std::string_view departure_names[] = {"",     "copying",     "settling",
                                                "held", "handed over", "cancelled"};
constexpr std::string_view arrival_names[] = {"", "expected", "arrived", "dropped"};
constexpr std::string_view drain_names[] = {"", "off", "on", "paused"};
constexpr std::string_view trial_names[] = {"", "none", "out", "retired"};

template <class T>
bool take_number(std::string_view& text, T& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{}) return false;
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  return true;
}

bool take(std::string_view& text, char c) {
  if (text.empty() || text.front() != c) return false;
  text.remove_prefix(1);
  return true;
}

template <class T, size_t N>
bool named(std::string_view text, const std::string_view (&names)[N], T& value) {
  for (size_t i = 1; i < N; ++i) {
    if (names[i] != text) continue;
    value = static_cast<T>(i);
    return true;
  }
  return false;
}

template <class T>
std::string listed(const std::vector<T>& numbers) {
  std::string out;
  for (const T number : numbers) out += (out.empty() ? "" : ",") + std::to_string(number);
  return out;
}

template <class T>
bool from_list(std::string_view text, std::vector<T>& numbers) {
  numbers.clear();
  if (text.empty()) return true;
  do {
    if (!take_number(text, numbers.emplace_back())) return false;
  } while (take(text, ','));
  return text.empty();
}

// JSON text: quote, backslash and control characters are escaped; other bytes are as they are.
void put_quoted(std::string& out, std::string_view text) {
  static constexpr char digits[] = "0123456789abcdef";
  out += '"';
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20)
      out.append("\\u00").append(1, digits[byte >> 4]).append(1, digits[byte & 15]);
    else if (c == '"' || c == '\\')
      out.append(1, '\\').append(1, c);
    else
      out += c;
  }
  out += '"';
}

bool take_quoted(std::string_view& text, std::string& out) {
  if (!take(text, '"')) return false;
  while (!text.empty()) {
    const char c = text.front();
    text.remove_prefix(1);
    if (c == '"') return true;
    if (c != '\\') {
      out += c;
      continue;
    }
    if (!text.starts_with("u00")) {
      if (text.empty() || (text.front() != '"' && text.front() != '\\')) return false;
      out += text.front();
      text.remove_prefix(1);
      continue;
    }
    unsigned value = 0;
    const auto [end, error] =
        std::from_chars(text.data() + 3, text.data() + std::min<size_t>(5, text.size()), value, 16);
    if (error != std::errc{} || end != text.data() + 5) return false;
    out += static_cast<char>(value);
    text.remove_prefix(5);
  }
  return false;
}

}  // namespace

std::string to_column(ServiceId id) {
  return std::string(kinds[static_cast<size_t>(id.kind)]) + '.' + std::to_string(id.node) + '.' +
         std::to_string(id.instance);
}

bool from_column(std::string_view text, ServiceId& id) {
  const size_t dot = text.find('.');
  if (dot == std::string_view::npos || !named(text.substr(0, dot), kinds, id.kind)) return false;
  text.remove_prefix(dot + 1);
  return take_number(text, id.node) && take(text, '.') && take_number(text, id.instance) &&
         text.empty();
}

std::string to_column(map::Rights rights) {
  return std::string(rights_names[static_cast<size_t>(rights)]);
}
bool from_column(std::string_view text, map::Rights& rights) {
  return named(text, rights_names, rights);
}
std::string to_column(map::AttachmentState state) {
  return std::string(state_names[static_cast<size_t>(state)]);
}
bool from_column(std::string_view text, map::AttachmentState& state) {
  return named(text, state_names, state);
}
std::string to_column(map::MovePhase phase) {
  return std::string(phase_names[static_cast<size_t>(phase)]);
}
bool from_column(std::string_view text, map::MovePhase& phase) {
  return named(text, phase_names, phase);
}
std::string to_column(map::DeparturePhase phase) {
  return std::string(departure_names[static_cast<size_t>(phase)]);
}
bool from_column(std::string_view text, map::DeparturePhase& phase) {
  return named(text, departure_names, phase);
}
std::string to_column(map::ArrivalPhase phase) {
  return std::string(arrival_names[static_cast<size_t>(phase)]);
}
bool from_column(std::string_view text, map::ArrivalPhase& phase) {
  return named(text, arrival_names, phase);
}
std::string to_column(map::Drain drain) {
  return std::string(drain_names[static_cast<size_t>(drain)]);
}
bool from_column(std::string_view text, map::Drain& drain) {
  return named(text, drain_names, drain);
}
std::string to_column(map::Trial trial) {
  return std::string(trial_names[static_cast<size_t>(trial)]);
}
bool from_column(std::string_view text, map::Trial& trial) {
  return named(text, trial_names, trial);
}
std::string to_column(map::Protocol protocol) { return std::string(name_of(protocol)); }
bool from_column(std::string_view text, map::Protocol& protocol) {
  return named(text, map::protocol_names, protocol);
}

std::string to_column(map::MemberState state) { return std::string(map::state_text(state)); }
bool from_column(std::string_view text, map::MemberState& state) {
  const auto parsed = map::parse_member_state(text);
  if (parsed) state = *parsed;
  return parsed.has_value();
}

std::string to_column(const std::map<std::string, uint64_t>& keys) {
  std::map<std::string, std::string> pairs;
  for (const auto& [name, key] : keys) pairs[name] = hex_column(key);
  return to_column(pairs);
}
bool from_column(std::string_view text, std::map<std::string, uint64_t>& keys) {
  std::map<std::string, std::string> pairs;
  keys.clear();
  return from_column(text, pairs) && std::ranges::all_of(pairs, [&keys](const auto& pair) {
           return from_hex_column(pair.second, keys[pair.first]);
         });
}

std::string to_column(const std::vector<DiskId>& disks) { return listed(disks); }
bool from_column(std::string_view text, std::vector<DiskId>& disks) {
  return from_list(text, disks);
}
std::string to_column(const std::vector<VolumeId>& volumes) { return listed(volumes); }
bool from_column(std::string_view text, std::vector<VolumeId>& volumes) {
  return from_list(text, volumes);
}

std::string to_column(const std::map<std::string, std::string>& pairs) {
  std::string out = "{";
  for (const auto& [key, value] : pairs) {
    if (out.size() > 1) out += ',';
    put_quoted(out, key);
    out += ':';
    put_quoted(out, value);
  }
  return out + '}';
}

bool from_column(std::string_view text, std::map<std::string, std::string>& pairs) {
  pairs.clear();
  if (!take(text, '{')) return false;
  if (take(text, '}')) return text.empty();
  do {
    std::string key, value;
    if (!take_quoted(text, key) || !take(text, ':') || !take_quoted(text, value)) return false;
    if (!pairs.emplace(std::move(key), std::move(value)).second) return false;
  } while (take(text, ','));
  return take(text, '}') && text.empty();
}

std::string limits_column(size_t first, std::span<const uint64_t> values) {
  std::map<std::string, std::string> pairs;
  for (size_t i = 0; i < values.size(); ++i)
    if (values[i] != 0) pairs[map::limit_kinds[first + i].name] = std::to_string(values[i]);
  return to_column(pairs);
}

bool from_limits_column(std::string_view text, size_t first, std::span<uint64_t> values) {
  std::map<std::string, std::string> pairs;
  if (!from_column(text, pairs)) return false;
  for (size_t i = 0; i < values.size(); ++i) {
    values[i] = 0;
    if (const auto pair = pairs.find(map::limit_kinds[first + i].name); pair != pairs.end())
      std::from_chars(pair->second.data(), pair->second.data() + pair->second.size(), values[i]);
  }
  return limits_column(first, values) == text;
}

std::string hex_column(uint64_t value) { return fmt::format("{:#x}", value); }

bool from_hex_column(std::string_view text, uint64_t& value) {
  if (!text.starts_with("0x")) return false;
  text.remove_prefix(2);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
  return error == std::errc{} && end == text.data() + text.size();
}

}  // namespace sp::state

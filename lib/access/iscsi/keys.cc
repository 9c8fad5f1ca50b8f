#include "access/iscsi/keys.h"

#include <algorithm>
#include <charconv>

#include "cluster/wire/secrets.h"

namespace sp::iscsi {
namespace {

constexpr size_t key_name_bytes_max = 63;
constexpr uint32_t length_min = 512, length_max = (1 << 24) - 1;

enum class Rule : uint8_t { digest, only, either, both, least, most, declared, obsolete };
struct Negotiable {
  std::string_view name;
  Rule rule;
  uint32_t own = 0, low = 0, high = 0;  // this target's value, and the range of the key
  uint32_t Parameters::*number = nullptr;
  bool Parameters::*truth = nullptr;
  std::string_view word = {};
};

// In the order in which they are settled: the first burst depends on the longest one.
constexpr Negotiable negotiables[] = {
    {.name = "HeaderDigest", .rule = Rule::digest, .truth = &Parameters::header_digest},
    {.name = "DataDigest", .rule = Rule::digest, .truth = &Parameters::data_digest},
    {.name = "InitialR2T", .rule = Rule::either, .own = 0, .truth = &Parameters::initial_r2t},
    {.name = "ImmediateData", .rule = Rule::both, .own = 1, .truth = &Parameters::immediate_data},
    {"MaxRecvDataSegmentLength", Rule::declared, 0, length_min, length_max,
     &Parameters::segment_bytes},
    {"MaxBurstLength", Rule::least, burst_bytes_max, length_min, length_max,
     &Parameters::burst_bytes},
    {"FirstBurstLength", Rule::least, first_burst_bytes_max, length_min, length_max,
     &Parameters::first_burst_bytes},
    {"MaxConnections", Rule::least, 1, 1, 65535},
    {"MaxOutstandingR2T", Rule::least, 1, 1, 65535},
    {"DefaultTime2Wait", Rule::most, 0, 0, 3600},
    {"DefaultTime2Retain", Rule::least, 0, 0, 3600},
    {"ErrorRecoveryLevel", Rule::least, 0, 0, 2},
    {"iSCSIProtocolLevel", Rule::least, 1, 0, 31},
    {"DataPDUInOrder", Rule::either, 1},
    {"DataSequenceInOrder", Rule::either, 1},
    {"IFMarker", Rule::both, 0},
    {"OFMarker", Rule::both, 0},
    {"RDMAExtensions", Rule::both, 0},
    {"IFMarkInt", Rule::obsolete},
    {"OFMarkInt", Rule::obsolete},
    {.name = "TaskReporting", .rule = Rule::only, .word = "RFC3720"},
};

bool is_negotiable(std::string_view name) {
  return std::ranges::find(negotiables, name, &Negotiable::name) != std::end(negotiables);
}

std::string settle_number(const Negotiable& key, std::string_view offer, Parameters& parameters) {
  const auto offered = parse_number(offer);
  if (!offered || *offered < key.low || *offered > key.high) return "Reject";
  uint32_t result = *offered;
  if (key.rule == Rule::least) result = std::min(result, key.own);
  if (key.rule == Rule::most) result = std::max(result, key.own);
  if (key.number == &Parameters::first_burst_bytes)
    result = std::min(result, parameters.burst_bytes);
  if (key.number != nullptr) parameters.*key.number = result;
  return key.rule == Rule::declared ? "" : std::to_string(result);
}

// Empty: it needs no answer.
std::string settle(const Negotiable& key, std::string_view offer, Parameters& parameters) {
  switch (key.rule) {
    case Rule::digest:
      for (const std::string_view word : parse_list(offer)) {
        if (word != "None" && word != "CRC32C") continue;
        parameters.*key.truth = word != "None";
        return std::string(word);
      }
      break;
    case Rule::only:
      if (std::ranges::count(parse_list(offer), key.word) > 0) return std::string(key.word);
      break;
    case Rule::either:
    case Rule::both: {
      if (offer != "Yes" && offer != "No") break;
      const bool yes = offer == "Yes", own = key.own != 0;
      const bool result = key.rule == Rule::either ? yes || own : yes && own;
      if (key.truth != nullptr) parameters.*key.truth = result;
      return result ? "Yes" : "No";
    }
    case Rule::least:
    case Rule::most:
    case Rule::declared: return settle_number(key, offer, parameters);
    case Rule::obsolete: break;
  }
  return "Reject";
}

bool has_prefix(std::string_view value, char letter) {
  return value.size() > 2 && value[0] == '0' && (value[1] | 0x20) == letter;
}

}  // namespace

std::optional<std::vector<Key>> parse_keys(std::string_view text) {
  std::vector<Key> keys;
  while (!text.empty()) {
    const size_t end = text.find('\0');
    if (end == std::string_view::npos) return std::nullopt;
    const std::string_view pair = text.substr(0, end);
    text.remove_prefix(end + 1);
    if (pair.empty()) continue;  // some initiators count the padding
    const size_t equals = pair.find('=');
    if (equals == 0 || equals > key_name_bytes_max) return std::nullopt;
    keys.push_back({pair.substr(0, equals), pair.substr(equals + 1)});
  }
  return keys;
}

std::optional<std::string_view> value_of(std::span<const Key> keys, std::string_view name) {
  const auto key = std::ranges::find(keys, name, &Key::name);
  if (key == keys.end()) return std::nullopt;
  return key->value;
}

void add_key(std::string& text, std::string_view name, std::string_view value) {
  text.append(name).append(1, '=').append(value).append(1, '\0');
}

std::vector<std::string_view> parse_list(std::string_view value) {
  std::vector<std::string_view> words;
  for (size_t comma = 0; comma != std::string_view::npos; value.remove_prefix(comma + 1)) {
    comma = value.find(',');
    words.push_back(value.substr(0, comma));
  }
  return words;
}

std::optional<uint32_t> parse_number(std::string_view value) {
  const bool hex = has_prefix(value, 'x');
  if (hex) value.remove_prefix(2);
  uint32_t number = 0;
  const char* const end = value.data() + value.size();
  const auto parsed = std::from_chars(value.data(), end, number, hex ? 16 : 10);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return number;
}

std::optional<std::vector<std::byte>> parse_binary(std::string_view value) {
  if (value.size() > 2 + 2 * binary_bytes_max) return std::nullopt;
  std::optional<std::vector<std::byte>> bytes;
  if (has_prefix(value, 'b')) {
    bytes = wire::from_base64(value.substr(2));
  } else if (has_prefix(value, 'x')) {
    const std::string digits = std::string(value.size() % 2, '0').append(value.substr(2));
    bytes.emplace(digits.size() / 2);
    if (!from_hex(digits, *bytes)) return std::nullopt;
  }
  if (!bytes || bytes->empty() || bytes->size() > binary_bytes_max) return std::nullopt;
  return bytes;
}

std::string negotiate(std::span<const Key> offers, Parameters& parameters) {
  std::string answers;
  for (const Negotiable& key : negotiables) {
    const auto offer = value_of(offers, key.name);
    const std::string answer = offer ? settle(key, *offer, parameters) : "";
    if (!answer.empty()) add_key(answers, key.name, answer);
  }
  for (const Key& offer : offers)
    if (!is_negotiable(offer.name)) add_key(answers, offer.name, "NotUnderstood");
  return answers;
}

std::string renegotiate(std::span<const Key> offers, Parameters& parameters) {
  std::string answers;
  for (const Key& offer : offers) {
    if (offer.name == "InitiatorAlias") continue;
    if (is_negotiable(offer.name) && offer.name != "MaxRecvDataSegmentLength")
      add_key(answers, offer.name, "Reject");
    else
      answers += negotiate({&offer, 1}, parameters);
  }
  return answers;
}

}  // namespace sp::iscsi

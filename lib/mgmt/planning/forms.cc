#include "mgmt/planning/forms.h"

#include <fmt/format.h>

#include <charconv>

#include "api/fields.h"
#include "api/findings.h"
#include "cluster/map/global_id.h"
#include "cluster/map/tenant_rules.h"
#include "cluster/wire/route.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr std::string_view card_format = "sp-card-1", list_format = "sp-members-1";
constexpr size_t summary_findings_max = 5, summary_text_bytes_max = 300;
constexpr size_t summary_templates_max = 64;

std::optional<std::pair<NodeId, crypto::Key>> read_node_key(std::string_view word) {
  const size_t equal = word.find('=');
  const auto node = parse_number(word.substr(0, equal), limits::nodes_max);
  crypto::Key key;
  if (equal == word.npos || !node.ok() || !from_hex(word.substr(equal + 1), key))
    return std::nullopt;
  return std::pair(static_cast<NodeId>(*node), key);
}

void put_contact(Json& json, const map::MemberContact& contact) {
  json.put_number("version", contact.version).put("addresses", contact.addresses);
  json.put("publicKeys", contact.keys);
}

uint64_t read_count(const Value& number) {
  return static_cast<uint64_t>(std::clamp<int64_t>(number.integer_or_zero(), 0, INT64_MAX / 2));
}

Result<map::MemberContact> read_contact(const Value& json) {
  map::MemberContact contact{read_count(json["version"]), json["addresses"].text_or_empty(),
                             json["publicKeys"].text_or_empty()};
  for (const std::string& word : map::listed_words(contact.addresses)) {
    const auto address = io::Address::parse(word);
    if (!address.ok() || address->host.starts_with('/'))
      return Error(Code::invalid, fmt::format("'{}' is not IP:PORT", word.substr(0, 64)));
  }
  for (const std::string& word : map::listed_words(contact.keys))
    if (!read_node_key(word)) return Error(Code::invalid, "a public key is malformed");
  return contact;
}

}  // namespace

map::MemberContact own_contact(const map::Map& map) {
  std::vector<std::string> addresses, keys;
  for (const auto& [node, row] : map.node_keys) {
    const ServiceId service{ServiceKind::mgmt, node, 1};
    if (!map.services.contains(service) || row.is_revoked ||
        (row.roles & map::node_role::mgmt) == 0)
      continue;
    for (const io::Address& address : wire::addresses_of(map, service))
      addresses.push_back(address.text());
    for (const std::string* const text : {&row.key, &row.next_key}) {
      if (const auto key = crypto::PublicKey::parse(*text))
        keys.push_back(fmt::format("{}={}", node, to_hex(key->signing)));
    }
  }
  return {0, fmt::format("{}", fmt::join(addresses, " ")), fmt::format("{}", fmt::join(keys, " "))};
}

map::MemberCard own_card(const map::Map& map) {
  map::MemberCard card{map.cluster.id, map.cluster.name, 0, own_contact(map)};
  if (map::peers_of(map.system_members, card.id).empty()) return card;
  const map::MemberList list = map::with_contact(map.system_members, card.id, card.contact);
  const map::SystemMember& row = list.at(card.id);
  return {row.id, row.name, row.membership, row.contact};
}

wire::TrustList trust_in(ClusterId cluster, std::string_view contact_keys) {
  wire::TrustList trust{.cluster = cluster, .api_tls_required = true};
  for (const std::string& word : map::listed_words(contact_keys)) {
    if (const auto key = read_node_key(word)) trust.nodes[key->first].keys.push_back({key->second});
  }
  return trust;
}

const map::SystemMember* find_member(const map::MemberList& list, std::string_view name) {
  for (const auto& [id, row] : list)
    if (row.is_listed() && (name == row.name || name == "~" + map::location_text(id))) return &row;
  return nullptr;
}

std::string hex_text(uint64_t number) { return fmt::format("{:016x}", number); }

std::optional<uint64_t> read_hex(const Value& text) {
  const std::string* const digits = text.text();
  if (digits == nullptr || digits->size() != 16) return std::nullopt;
  uint64_t number = 0;
  const char* const end = digits->data() + digits->size();
  if (std::from_chars(digits->data(), end, number, 16).ptr != end) return std::nullopt;
  return number;
}

std::string card_json(const map::MemberCard& card) {
  Json json;
  json.begin_object().put("format", card_format).put("id", hex_text(card.id));
  put_contact(json.put("name", card.name).put("membership", hex_text(card.membership)),
              card.contact);
  return json.end_object().take();
}

Result<map::MemberCard> read_card(const Value& json) {
  const auto id = read_hex(json["id"]), membership = read_hex(json["membership"]);
  if (json["format"].text_or_empty() != card_format || id.value_or(0) == 0 || !membership)
    return Error(Code::invalid, "this is not a card: give the output of 'sp-system card'");
  SP_TRY(map::MemberContact contact, read_contact(json));
  if (contact.addresses.empty() || contact.keys.empty())
    return Error(Code::invalid, "the card lacks addresses or public keys");
  return map::MemberCard{*id, json["name"].text_or_empty(), *membership, std::move(contact)};
}

std::string list_json(const map::MemberList& list) {
  Json json;
  json.begin_object().put("format", list_format).key("members").begin_array();
  for (const auto& [id, row] : list) {
    json.begin_object().put("id", hex_text(id)).put("name", row.name);
    json.put("membership", hex_text(row.membership)).put("state", map::state_text(row.state));
    json.put_number("addedEpoch", row.added_epoch).put_number("changedEpoch", row.changed_epoch);
    json.put_boolean("leaving", row.is_leaving).put_boolean("lost", row.is_lost);
    put_contact(json, row.contact);
    json.end_object();
  }
  return json.end_array().end_object().take();
}

Result<map::MemberList> read_list(const Value& json) {
  const Error malformed(Code::invalid,
                        "this is not an invitation: give the output of 'sp-system add'");
  if (json["format"].text_or_empty() != list_format) return malformed;
  map::MemberList list;
  for (const Value& member : json["members"].elements()) {
    const auto id = read_hex(member["id"]), membership = read_hex(member["membership"]);
    const auto state = map::parse_member_state(member["state"].text_or_empty());
    if (!id || !membership || !state || list.contains(*id)) return malformed;
    SP_TRY(map::MemberContact contact, read_contact(member));
    list[*id] = {*id,
                 member["name"].text_or_empty(),
                 *membership,
                 *state,
                 read_count(member["addedEpoch"]),
                 read_count(member["changedEpoch"]),
                 member["leaving"].boolean_or_false(),
                 member["lost"].boolean_or_false(),
                 std::move(contact)};
  }
  SP_CHECK(map::check_list(list));
  return list;
}

// Without the findings about other members, which each member has for itself.
Value summary_of(const Value& status, const map::Map& map) {
  Json json;
  json.begin_object();
  for (const char* part : {"nodes", "space", "volumes"}) json.key(part).raw(to_json(status[part]));
  json.key("templates").begin_array();
  size_t templates = 0;
  for (const auto& [name, row] : map.templates)
    if (++templates <= summary_templates_max) json.text(name);
  json.end_array();
  std::string severity = "ok";
  size_t count = 0;
  json.key("warnings").begin_array();
  for (const Value& finding : status["warnings"].elements()) {
    const std::string code = finding["code"].text_or_empty();
    const std::string weight = finding["severity"].text_or_empty();
    if (code == code_text(FindingCode::member_unreachable) ||
        weight == severity_text(Severity::note))
      continue;
    if (count == 0) severity = weight;  // the worst comes first
    if (++count > summary_findings_max) continue;
    json.begin_object().put("severity", weight).put("code", code);
    json.put("text", finding["text"].text_or_empty().substr(0, summary_text_bytes_max));
    json.end_object();
  }
  json.end_array().put("severity", severity).put_number("findings", count);
  return *parse_json(json.end_object().take());
}

std::string member_name(const map::Map& map, ClusterId member) {
  const auto found = map.system_members.find(member);
  return found != map.system_members.end() ? found->second.name : "~" + location_id(member);
}

}  // namespace sp::mgmt

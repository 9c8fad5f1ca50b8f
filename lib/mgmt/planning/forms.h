// What members of a system tell each other, as JSON: cards, member lists and summaries. Pure.
#pragma once
#include <string>

#include "api/value.h"
#include "cluster/map/system_rules.h"
#include "cluster/wire/trust_list.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// Of the nodes that have run a management service, and still may.
map::MemberContact own_contact(const map::Map& map);
map::MemberCard own_card(const map::Map& map);
wire::TrustList trust_in(ClusterId cluster, std::string_view contact_keys);
// By its name in the system, or by "~LOCATION.b". Null unless it is listed.
const map::SystemMember* find_member(const map::MemberList& list, std::string_view name);
std::string member_name(const map::Map& map, ClusterId member);

// The readers return Code::invalid for anything malformed.
std::string card_json(const map::MemberCard& card);
Result<map::MemberCard> read_card(const Value& json);
std::string list_json(const map::MemberList& list);  // an invitation has this form too
Result<map::MemberList> read_list(const Value& json);

std::string hex_text(uint64_t number);
std::optional<uint64_t> read_hex(const Value& text);

// A few KiB, of the data of SpStatus.
Value summary_of(const Value& status, const map::Map& map);

}  // namespace sp::mgmt

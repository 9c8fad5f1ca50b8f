#include "cluster/map/system_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "cluster/map/field_codec.h"
#include "cluster/map/global_id.h"
#include "cluster/map/tenant_rules.h"

namespace sp::map {

namespace {

constexpr std::string_view member_state_texts[] = {"joining", "active", "left", "forgotten"};
constexpr size_t member_name_bytes_max = 199;  // as a cluster's name in sp.toml
constexpr size_t contact_bytes_max = 32768;

const SystemMember* row_with_membership(const MemberList& list, ClusterId id, uint64_t membership) {
  const auto row = list.find(id);
  return row != list.end() && row->second.membership == membership ? &row->second : nullptr;
}

// A rebuilt state may give a version twice. Then all take the same one, and the owner corrects it.
bool is_newer_contact(const MemberContact& one, const MemberContact& other) {
  return std::tie(one.version, one.addresses, one.keys) >
         std::tie(other.version, other.addresses, other.keys);
}

bool share_a_key(const MemberContact& one, const MemberContact& other) {
  const std::vector<std::string> keys = listed_words(one.keys);
  return std::ranges::find_first_of(keys, listed_words(other.keys)) != keys.end();
}

void end_membership(SystemMember& row) {
  row.state = row.is_lost ? MemberState::forgotten : MemberState::left;
  row.is_leaving = row.is_lost = false;
  row.contact = {};
}

// A member that leaves waits for the word of another one, unless there is none.
MemberList without_last_leaver(MemberList list, ClusterId self) {
  const bool is_last = !list.at(self).stays() && peers_of(list, self).empty();
  return is_last ? dismissed(list, self) : list;
}

Status check_newcomer(const MemberList& list, const MemberCard& card) {
  const auto same = list.find(card.id);
  if (same != list.end() && same->second.state == MemberState::forgotten)
    return Error(Code::refused,
                 fmt::format("the system has forgotten the cluster {}, and its id never comes back",
                             location_text(card.id)));
  if (same != list.end() && same->second.is_listed())
    return Error(Code::exists,
                 fmt::format("member '{0}' has the id {1} too. If the card is from '{0}', run "
                             "'sp-system forget {0}' or 'sp-system leave {0}' first. Otherwise "
                             "create one of the two clusters again with another id in sp.toml",
                             same->second.name, location_text(card.id)));
  if (card.membership != 0)
    return Error(Code::refused,
                 fmt::format("cluster '{}' is a member of another system. Run 'sp-system leave' "
                             "there, and print its card again",
                             card.name));
  uint32_t count = 0;
  for (const auto& [id, row] : list) {
    if (!row.is_listed()) continue;
    ++count;
    if (row.name == card.name)
      return Error(Code::exists, fmt::format("the system has a member named '{}'. Give the new "
                                             "member another name with --as NAME",
                                             card.name));
  }
  if (count >= system_members_max || (same == list.end() && list.size() >= system_rows_max))
    return Error(Code::refused, fmt::format("a system has at most {} members, and {} in its life",
                                            system_members_max, system_rows_max));
  if (card.name == "any")
    return Error(Code::invalid, "the name 'any' stands for any member: give another with --as");
  return check_member_name(card.name);
}

}  // namespace

std::string_view state_text(MemberState state) {
  return member_state_texts[static_cast<size_t>(state) - 1];
}

std::optional<MemberState> parse_member_state(std::string_view text) {
  const auto* const found = std::ranges::find(member_state_texts, text);
  if (found == std::end(member_state_texts)) return std::nullopt;
  return static_cast<MemberState>(found - member_state_texts + 1);
}

Status check_member_name(std::string_view name) {
  const auto fits = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' ||
           c == '_' || c == '.';
  };
  if (!name.empty() && name.size() <= member_name_bytes_max && std::ranges::all_of(name, fits))
    return {};
  return Error(Code::invalid,
               fmt::format("'{}' is no name for a member: use up to {} letters, digits, '-', '_' "
                           "and '.'",
                           name.substr(0, member_name_bytes_max), member_name_bytes_max));
}

Status check_list(const MemberList& list) {
  std::set<std::string_view> names;
  for (const auto& [id, row] : list) {
    SP_CHECK(check_member_name(row.name));
    if (id == 0 || row.id != id || row.membership == 0 || row.added_epoch == 0 ||
        row.changed_epoch < row.added_epoch ||
        row.contact.addresses.size() + row.contact.keys.size() > contact_bytes_max)
      return Error(Code::invalid, fmt::format("the row of member '{}' is malformed", row.name));
    if (row.is_listed() && !names.insert(row.name).second)
      return Error(Code::invalid, fmt::format("two members are named '{}'", row.name));
  }
  if (names.size() > system_members_max || list.size() > system_rows_max)
    return Error(Code::invalid, "the member list is too long");
  return {};
}

uint64_t epoch_of(const MemberList& list) {
  uint64_t epoch = 0;
  for (const auto& [id, row] : list) epoch = std::max(epoch, row.changed_epoch);
  return epoch;
}

uint64_t checksum_of(const MemberList& list) {
  return row_hash({Table::system_member, {}, encode_value(list)});
}

ChangeSystem change_between(const MemberList& before, const MemberList& after) {
  ChangeSystem change{.before = checksum_of(before)};
  for (const auto& [id, row] : after) {
    const auto old = before.find(id);
    if (old == before.end() || old->second != row) change.rows.push_back(row);
  }
  for (const auto& [id, row] : before)
    if (!after.contains(id)) change.removed.push_back(id);
  return change;
}

std::vector<const SystemMember*> peers_of(const MemberList& list, ClusterId self) {
  std::vector<const SystemMember*> peers;
  for (const auto& [id, row] : list)
    if (id != self && row.stays()) peers.push_back(&row);
  return peers;
}

const SystemMember* recorder_of(const MemberList& list) {
  const SystemMember* oldest = nullptr;
  for (const auto& [id, row] : list)
    if (row.stays() && (oldest == nullptr || row.added_epoch < oldest->added_epoch)) oldest = &row;
  return oldest;
}

const SystemMember* first_behind(const MemberList& list, ClusterId self, const ShownLists& shown) {
  const uint64_t checksum = checksum_of(list);
  for (const SystemMember* const peer : peers_of(list, self)) {
    const auto theirs = shown.find(peer->id);
    if (theirs == shown.end() || theirs->second != checksum) return peer;
  }
  return nullptr;
}

Standing standing_of(const MemberList& list, ClusterId self, const MemberLink& link) {
  const SystemMember* const own = row_with_membership(list, self, link.to_membership);
  const SystemMember* const sender = row_with_membership(list, link.from, link.from_membership);
  if (own == nullptr || !own->is_listed() || sender == nullptr || sender == own)
    return Standing::stranger;
  return sender->stays() ? Standing::member : Standing::departed;
}

MemberList merged(const MemberList& list, ClusterId self, const MemberList& theirs) {
  const SystemMember* const own = row_with_membership(theirs, self, list.at(self).membership);
  if (own == nullptr || !own->is_listed()) return list;
  const bool is_newer = epoch_of(theirs) > epoch_of(list);
  MemberList next = is_newer ? theirs : list;
  for (auto& [id, row] : next) {
    const SystemMember* const other =
        row_with_membership(is_newer ? list : theirs, id, row.membership);
    if (other == nullptr || !row.is_listed()) continue;
    row.is_leaving |= other->is_leaving;
    row.is_lost |= other->is_lost;
    if (is_newer_contact(other->contact, row.contact)) row.contact = other->contact;
  }
  return without_last_leaver(std::move(next), self);
}

MemberList recorded(const MemberList& list, ClusterId self, const ShownLists& shown) {
  const SystemMember* const recorder = recorder_of(list);
  if (recorder == nullptr || recorder->id != self || first_behind(list, self, shown) != nullptr)
    return list;
  MemberList next = list;
  const uint64_t epoch = epoch_of(list) + 1;
  for (auto& [id, row] : next) {
    if (!row.is_listed() || (row.stays() && row.state == MemberState::active)) continue;
    row.changed_epoch = epoch;
    if (row.stays())
      row.state = MemberState::active;
    else
      end_membership(row);
  }
  return next;
}

// The row that remains keeps the old invitation from being used again.
MemberList dismissed(const MemberList& list, ClusterId self) {
  SystemMember own = list.at(self);
  own.is_lost = false;
  end_membership(own);
  return {{self, own}};
}

// The others may not know a newcomer yet, and then they would never hear it from that one.
MemberList dismissed_by(const MemberList& list, ClusterId self, ClusterId member) {
  const auto is_active = [](const SystemMember* row) { return row->state == MemberState::active; };
  const bool counts =
      is_active(&list.at(member)) || std::ranges::none_of(peers_of(list, self), is_active);
  return counts ? dismissed(list, self) : list;
}

MemberList marked(const MemberList& list, ClusterId self, ClusterId member, bool is_lost) {
  MemberList next = list;
  SystemMember& row = next.at(member);
  SP_ASSERT(row.is_listed());
  (is_lost ? row.is_lost : row.is_leaving) = true;
  return without_last_leaver(std::move(next), self);
}

MemberList with_contact(const MemberList& list, ClusterId self, MemberContact contact) {
  MemberList next = list;
  const auto own = next.find(self);
  if (own == next.end() || !own->second.is_listed()) return next;
  contact.version = own->second.contact.version;
  if (contact != own->second.contact) ++contact.version;
  own->second.contact = std::move(contact);
  return next;
}

MemberList founded(const MemberList& list, const MemberCard& own, uint64_t membership) {
  if (list.contains(own.id) && list.at(own.id).is_listed()) return list;
  SystemMember row{own.id, own.name, membership, MemberState::active, 1, 1};
  row.contact = own.contact;
  return {{own.id, row}};
}

Result<MemberList> added(const MemberList& list, ClusterId self, const ShownLists& shown,
                         const MemberCard& card, uint64_t membership) {
  MemberList next = list;
  if (const auto same = next.find(card.id);
      same != next.end() && card.id != self && same->second.stays()) {
    SystemMember& row = same->second;
    const bool is_member = card.membership == row.membership;
    if (is_member && is_newer_contact(card.contact, row.contact)) row.contact = card.contact;
    const bool is_invited = card.membership == 0 && row.state == MemberState::joining &&
                            card.name == row.name && share_a_key(card.contact, row.contact);
    if (is_member || is_invited) return next;
  }
  SP_CHECK(check_newcomer(list, card));
  const SystemMember* const recorder = recorder_of(list);
  if (recorder == nullptr || recorder->id != self)
    return Error(Code::refused, fmt::format("only member '{}' adds members: ask that one",
                                            recorder != nullptr ? recorder->name : ""));
  if (const SystemMember* const behind = first_behind(list, self, shown))
    return Error(Code::transient,
                 fmt::format("member '{}' does not have the newest member list yet", behind->name));
  const uint64_t epoch = epoch_of(list) + 1;
  next[card.id] = {card.id, card.name, membership, MemberState::joining, epoch, epoch};
  next[card.id].contact = {0, card.contact.addresses, card.contact.keys};
  return next;
}

std::optional<MemberList> with_restored(const MemberList& list, const MemberCard& card) {
  const auto found = list.find(card.id);
  if (found == list.end()) return std::nullopt;
  const SystemMember& row = found->second;
  const bool is_its_card = card.membership == 0 ? share_a_key(card.contact, row.contact)
                                                : card.membership == row.membership;
  if (!is_its_card || !row.stays() || row.state != MemberState::active) return std::nullopt;
  MemberList next = with_contact(list, card.id, card.contact);
  uint64_t& version = next.at(card.id).contact.version;
  version = std::max(version, card.contact.version);
  return next;
}

Result<MemberList> joined(const MemberList& list, const MemberCard& own,
                          const MemberList& invitation) {
  const auto row = invitation.find(own.id);
  if (row == invitation.end() || !row->second.stays() ||
      !share_a_key(row->second.contact, own.contact))
    return Error(Code::refused,
                 "the invitation is not for this cluster, or for keys that it has replaced. Give "
                 "the output of 'sp-system card' to 'sp-system add' again");
  const SystemMember* const before = row_with_membership(list, own.id, row->second.membership);
  if (before != nullptr && before->stays()) return list;
  if (before != nullptr)
    return Error(Code::refused,
                 "this cluster has used the invitation before. Give the output of 'sp-system card' "
                 "to 'sp-system add' again");
  if (!peers_of(list, own.id).empty())
    return Error(Code::refused,
                 "this cluster is a member of another system. Run 'sp-system leave' first");
  return invitation;
}

}  // namespace sp::map

// The member list of a system: several clusters with one management (sp-system(7)). A row type like
// those in map/map.h, and its command. map/system_rules.h has the rules. All of it is public.
#pragma once
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_systems = 9;
constexpr uint32_t system_members_max = 64;
constexpr uint32_t system_rows_max = 1024;  // with those that have left or are forgotten

enum class MemberState : uint8_t { joining = 1, active = 2, left = 3, forgotten = 4 };
constexpr bool is_valid(MemberState state) {
  return state >= MemberState::joining && state <= MemberState::forgotten;
}

// How to reach and to recognise the management services of a member. Only that member changes
// them, and it needs no epoch for that.
struct MemberContact {
  uint64_t version = 0;
  std::string addresses;  // "IP:PORT IP:PORT"
  std::string keys;       // "NODE=KEY NODE=KEY", with the signing keys in hexadecimal
  bool operator==(const MemberContact&) const = default;
};

struct SystemMember {
  ClusterId id = 0;
  std::string name;
  uint64_t membership = 0;  // a random number; a cluster that is added again gets another
  MemberState state = MemberState::joining;
  uint64_t added_epoch = 0;
  uint64_t changed_epoch = 0;  // of `state`
  // Its end is asked for, and no epoch has recorded that yet. Any member may set these.
  bool is_leaving = false;
  bool is_lost = false;
  MemberContact contact{};
  bool operator==(const SystemMember&) const = default;

  bool is_listed() const { return state <= MemberState::active; }
  bool stays() const { return is_listed() && !is_leaving && !is_lost; }
};

using MemberList = std::map<ClusterId, SystemMember>;

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, SystemMember>
void fields(V& v, R& row) {
  v("id", row.id);
  v("name", row.name);
  v.hex("membership", row.membership);
  v("state", row.state);
  v("added_epoch", row.added_epoch);
  v("changed_epoch", row.changed_epoch);
  v("leaving", row.is_leaving);
  v("lost", row.is_lost);
  v("contact_version", row.contact.version);
  v("addresses", row.contact.addresses);
  v("public_keys", row.contact.keys);
}

// Stale unless the list still has the checksum `before`.
struct ChangeSystem {
  uint64_t before = 0;
  std::vector<SystemMember> rows;
  std::vector<ClusterId> removed;
};

}  // namespace sp::map

// The tokens of the control API. A row type like those in map/map.h, and its commands.
//
// Every node sees the map, so a row holds only the SHA-256 of a token, which has 160 random bits.
// The token of token_file may be weak, so its row, `first`, holds no digest. That row is created
// with the first other token. Rows of revoked tokens stay until the table is full.
#pragma once
#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

struct Map;

constexpr uint32_t level_of_volumes_elsewhere = 10;
constexpr uint32_t level_of_token_computers = 12;
constexpr uint32_t tokens_max = 16384;
constexpr uint32_t first_token_id = 1;

// Volumes of a token that are in other members: by global id, the owner_text() of their tenant. An
// entry counts only while its volume has that tenant.
using VolumesElsewhere = std::map<std::string, std::string>;

struct Token {
  uint32_t id = 0;
  std::string name;               // unique among the tokens that are not revoked
  std::string role;               // a word of map/token_rules.h
  std::string tenant;             // empty: none
  NodeId node = 0;                // of the role host
  std::vector<VolumeId> volumes;  // that the role host may attach, ascending
  std::string digest;             // hexadecimal
  std::string old_digest;         // from before a rotation
  int64_t old_until_ms = 0;
  int64_t created_ms = 0;
  int64_t expires_ms = 0;     // 0: never
  int64_t revoked_ms = 0;     // 0: it is not revoked
  bool is_suspended = false;  // by a rebuild of the state, which may have lost a revocation
  std::string networks;       // that it may come from, as "IP/PREFIX IP/PREFIX"; empty: any
  bool allows_plain_http = false;
  std::string rules;  // "careful" or "driver"; empty: as the request or the cluster says
  int64_t used_ms = 0;
  int64_t old_used_ms = 0;
  std::string used_from;
  VolumesElsewhere volumes_elsewhere{};
  NodeId computer = 0;  // the node or host with which the token ends; 0: none

  bool is_valid_at(int64_t now_ms) const {
    return revoked_ms == 0 && !is_suspended && (expires_ms == 0 || now_ms < expires_ms);
  }
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Token>
void fields(V& v, R& row) {
  v("id", row.id);
  v("name", row.name);
  v("role", row.role);
  v("tenant", row.tenant);
  v("node", row.node);
  v("volumes", row.volumes);
  v("digest", row.digest);
  v("old_digest", row.old_digest);
  v("old_until_ms", row.old_until_ms);
  v("created_ms", row.created_ms);
  v("expires_ms", row.expires_ms);
  v("revoked_ms", row.revoked_ms);
  v("suspended", row.is_suspended);
  v("networks", row.networks);
  v("plain_http", row.allows_plain_http);
  v("rules", row.rules);
  v("used_ms", row.used_ms);
  v("old_used_ms", row.old_used_ms);
  v("used_from", row.used_from);
  v.since(level_of_volumes_elsewhere, "volumes_elsewhere", row.volumes_elsewhere);
  v.since(level_of_token_computers, "computer", row.computer);
}

// Whether an administrator has revoked the token of token_file.
bool is_first_token_ended(const Map& map);

// The id is a part of the token's text, so the proposer chooses it. Stale unless it is the next.
struct CreateToken {
  Token row;
};
struct UpdateToken {
  uint32_t id = 0;
  std::optional<int64_t> expires_ms;
  std::optional<std::string> networks;
  std::optional<bool> allows_plain_http;
  std::optional<std::string> rules;
  std::optional<std::vector<VolumeId>> volumes;
  bool resume = false;
  bool end_old = false;                  // ends a rotation
  VolumesElsewhere volumes_elsewhere{};  // counts only with `volumes`
};
struct RotateToken {
  uint32_t id = 0;
  std::string digest;
  int64_t old_until_ms = 0;
};
// Without `force`, refused for the last valid token of the role admin.
struct RevokeToken {
  uint32_t id = 0;
  int64_t now_ms = 0;
  bool force = false;
};
struct NoteTokenUse {
  struct Use {
    uint32_t id = 0;
    std::string digest;  // which of the row's two it was
    int64_t used_ms = 0;
    std::string from;
  };
  std::vector<Use> uses;
};

}  // namespace sp::map

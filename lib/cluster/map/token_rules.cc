#include "cluster/map/token_rules.h"

#include <algorithm>
#include <iterator>

#include "cluster/map/map.h"

namespace sp::map {

namespace {

constexpr std::string_view token_role_words[] = {"host", "viewer", "volumes", "operator", "admin"};

}  // namespace

std::string_view role_word(TokenRole role) { return token_role_words[static_cast<size_t>(role)]; }

std::optional<TokenRole> parse_token_role(std::string_view word) {
  for (size_t i = 0; i < std::size(token_role_words); ++i)
    if (token_role_words[i] == word) return static_cast<TokenRole>(i);
  return std::nullopt;
}

const Token& first_token(const std::map<uint32_t, Token>& tokens) {
  static const Token untouched{.id = first_token_id,
                               .name = std::string(first_token_name),
                               .role = "admin",
                               .allows_plain_http = true};
  const auto found = tokens.find(first_token_id);
  return found == tokens.end() ? untouched : found->second;
}

bool is_first_token_ended(const Map& map) { return first_token(map.tokens).revoked_ms != 0; }

const Token* token_named(const Map& map, std::string_view name) {
  if (name == first_token_name) return &first_token(map.tokens);
  const Token* newest = nullptr;
  for (const auto& [id, row] : map.tokens)
    if (row.name == name) newest = &row;
  return newest;
}

uint32_t next_token_id(const Map& map) {
  return (map.tokens.empty() ? first_token_id : map.tokens.rbegin()->first) + 1;
}

void update_token(Token& row, const UpdateToken& update) {
  if (update.expires_ms) row.expires_ms = *update.expires_ms;
  if (update.networks) row.networks = *update.networks;
  if (update.allows_plain_http) row.allows_plain_http = *update.allows_plain_http;
  if (update.rules) row.rules = *update.rules;
  if (update.volumes) {
    row.volumes = *update.volumes;
    row.volumes_elsewhere = update.volumes_elsewhere;
  }
  if (update.resume) row.is_suspended = false;
  if (update.end_old) row.old_until_ms = 0;
}

void note_use(Token& row, const NoteTokenUse::Use& use) {
  if (use.id != row.id) return;
  if (use.digest == row.digest && use.used_ms > row.used_ms) {
    row.used_ms = use.used_ms;
    row.used_from = use.from;
  } else if (!use.digest.empty() && use.digest == row.old_digest) {
    row.old_used_ms = std::max(row.old_used_ms, use.used_ms);
  }
}

}  // namespace sp::map

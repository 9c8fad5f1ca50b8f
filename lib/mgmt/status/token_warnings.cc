// Findings about tokens that programs still need.
#include <fmt/format.h>

#include "api/findings.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

constexpr int64_t token_notice_ms = int64_t{7} * 86'400'000;

// Tokens that are created for a few days are meant to expire.
bool expires_in_use(const map::Token& row, int64_t now_ms) {
  return row.expires_ms - row.created_ms > 2 * token_notice_ms && row.is_valid_at(now_ms) &&
         row.expires_ms - now_ms < token_notice_ms && now_ms - row.used_ms < token_notice_ms;
}

bool has_expired_in_use(const map::Token& row, int64_t now_ms) {
  return row.expires_ms != 0 && now_ms >= row.expires_ms &&
         now_ms - row.expires_ms < token_notice_ms && expires_in_use(row, row.expires_ms - 1);
}

enum class OldSecret : uint8_t { unused, used_lately, needed, missed };

OldSecret old_secret_of(const map::Token& row, int64_t now_ms) {
  // The cluster records a use of each secret only every ten minutes.
  constexpr int64_t margin_ms = int64_t{20} * 60'000;
  // Less than the default grace, so that a rotation which is completed at once gives no warning.
  constexpr int64_t urgent_ms = int64_t{12} * 3'600'000;
  if (!row.is_valid_at(now_ms) || row.old_until_ms == 0 || row.old_used_ms == 0 ||
      now_ms - row.old_used_ms >= token_notice_ms)
    return OldSecret::unused;
  const bool is_only_one = row.used_ms == 0 || row.old_used_ms > row.used_ms + margin_ms;
  const bool is_recent = now_ms - row.old_used_ms < margin_ms;
  if (now_ms >= row.old_until_ms) {
    const bool is_refused = is_recent && row.old_used_ms >= row.old_until_ms;
    return is_only_one || is_refused ? OldSecret::missed : OldSecret::unused;
  }
  if (is_only_one || (is_recent && row.old_until_ms - now_ms < urgent_ms)) return OldSecret::needed;
  return row.old_used_ms + margin_ms > row.used_ms ? OldSecret::used_lately : OldSecret::unused;
}

void rotation_warnings(const map::Map& map, int64_t now_ms, Findings& findings) {
  std::map<OldSecret, std::vector<std::string>> tokens;
  for (const auto& [id, row] : map.tokens) tokens[old_secret_of(row, now_ms)].push_back(row.name);
  tokens.erase(OldSecret::unused);
  for (const auto& [state, token_names] : tokens) {
    const std::string text = fmt::format(
        "the old secrets of rotated tokens were in use lately, and {}: {}; give the new secrets to "
        "all their programs",
        state == OldSecret::missed ? "have ended" : "will end", some_of(token_names));
    if (state == OldSecret::used_lately)
      findings.note(FindingCode::token_ends, text);
    else
      findings.warn(FindingCode::token_ends, text);
  }
}

}  // namespace

void token_warnings(const map::Map& map, int64_t now_ms, Findings& findings) {
  std::vector<std::string> expiring, expired, suspended;
  for (const auto& [id, row] : map.tokens) {
    if (row.is_suspended && row.revoked_ms == 0) suspended.push_back(row.name);
    if (expires_in_use(row, now_ms)) expiring.push_back(row.name);
    if (has_expired_in_use(row, now_ms)) expired.push_back(row.name);
  }
  if (!expiring.empty())
    findings.warn(
        FindingCode::token_ends,
        fmt::format("tokens that are in use expire within 7 days: {}; extend or replace them",
                    some_of(expiring)));
  if (!expired.empty())
    findings.warn(FindingCode::token_ends,
                  fmt::format("tokens that were in use have expired: {}; extend or revoke them",
                              some_of(expired)));
  rotation_warnings(map, now_ms, findings);
  if (!suspended.empty())
    findings.warn(
        FindingCode::token_ends,
        fmt::format("tokens are suspended since the state was rebuilt: {}; resume or revoke them",
                    some_of(suspended)));
}

}  // namespace sp::mgmt

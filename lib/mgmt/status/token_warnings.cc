// Findings about tokens that programs still need.
#include <fmt/format.h>

#include "api/findings.h"
#include "mgmt/status/parts.h"

namespace sp::api {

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

// The cluster records a use of each secret only every ten minutes.
bool is_old_secret_in_use(const map::Token& row, int64_t now_ms) {
  constexpr int64_t margin_ms = 20 * 60'000;
  return row.is_valid_at(now_ms) && now_ms < row.old_until_ms && row.old_used_ms != 0 &&
         row.old_used_ms + margin_ms > row.used_ms && now_ms - row.old_used_ms < token_notice_ms;
}

}  // namespace

void token_warnings(const map::Map& map, int64_t now_ms, Findings& findings) {
  std::vector<std::string> expiring, expired, suspended, rotated;
  for (const auto& [id, row] : map.tokens) {
    if (row.is_suspended && row.revoked_ms == 0) suspended.push_back(row.name);
    if (expires_in_use(row, now_ms)) expiring.push_back(row.name);
    if (has_expired_in_use(row, now_ms)) expired.push_back(row.name);
    if (is_old_secret_in_use(row, now_ms)) rotated.push_back(row.name);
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
  if (!rotated.empty())
    findings.note(FindingCode::token_ends,
                  fmt::format("the old secrets of rotated tokens were in use lately, and will end: "
                              "{}; give the new secrets to all their programs",
                              some_of(rotated)));
  if (!suspended.empty())
    findings.warn(
        FindingCode::token_ends,
        fmt::format("tokens are suspended since the state was rebuilt: {}; resume or revoke them",
                    some_of(suspended)));
}

}  // namespace sp::api

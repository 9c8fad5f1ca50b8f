#include "mgmt/planning/admission.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "api/errors.h"
#include "cluster/map/network.h"
#include "cluster/map/owner.h"
#include "cluster/map/system_rules.h"
#include "cluster/map/tenant_rules.h"
#include "mgmt/planning/token.h"
#include "platform/base/units.h"
#include "platform/crypto/keys.h"

namespace sp::mgmt {

namespace {

constexpr std::string_view token_mark = "sp_";
constexpr size_t token_secret_bytes = 20;

// Of a token whose secret is right. Empty: nothing is wrong.
std::string objection_to(const TokenFacts& facts, const map::Token& row, const Request& request,
                         bool is_old) {
  if (row.revoked_ms != 0) return "is revoked";
  if (row.is_suspended)
    return "is suspended, because the state of the cluster was rebuilt: see 'sp-token resume'";
  if (!row.is_valid_at(facts.now_ms)) return "has expired";
  if (is_old && facts.now_ms >= row.old_until_ms) return "was rotated: use its new secret";
  if (!is_in_networks(row.networks, request.source))
    return fmt::format("may not be used from {}", request.source);
  if (!request.is_encrypted && !may_come_in_clear(facts.tls_required, row, request.source))
    return "came by plain HTTP, which it may not: use HTTPS or sp-api-proxy(8). Others may have "
           "read the token, so replace it";
  return "";
}

Admission admission_of(const TokenFacts& facts, const map::Token& row, const Request& request,
                       const std::string& digest) {
  const Role role = map::parse_token_role(row.role).value_or(Role::host);
  Admission admission{.caller = {row.id, row.name, role, row.tenant, row.node},
                      .rules = row.rules,
                      .digest = digest};
  const std::string objection = objection_to(facts, row, request, digest != row.digest);
  if (objection.empty()) return admission;
  admission.error = names::not_authorised;
  admission.why = fmt::format("token '{}' {}", row.name, objection);
  return admission;
}

}  // namespace

std::string draw_token(uint32_t id, io::Random& random) {
  std::array<std::byte, token_secret_bytes> secret{};
  random.fill(secret);
  return fmt::format("{}{}_{}", token_mark, id, to_hex(secret));
}

std::optional<uint32_t> id_of_token(std::string_view token) {
  if (!token.starts_with(token_mark)) return std::nullopt;
  token.remove_prefix(token_mark.size());
  const size_t end = token.find('_');
  if (end == std::string_view::npos || token.size() != end + 1 + 2 * token_secret_bytes)
    return std::nullopt;
  const auto id = parse_number(token.substr(0, end), UINT32_MAX);
  if (!id.ok()) return std::nullopt;
  return static_cast<uint32_t>(*id);
}

std::string digest_of_token(std::string_view token) {
  return to_hex(crypto::sha256(as_bytes(token)));
}

bool is_in_networks(std::string_view networks, const std::string& source) {
  if (networks.empty()) return true;
  const auto address = map::Network::parse(source.empty() ? "127.0.0.1" : source);
  return address && std::ranges::any_of(map::listed_words(networks), [&](const std::string& text) {
           const auto network = map::Network::parse(text);
           return network && network->contains(*address);
         });
}

bool may_come_in_clear(bool tls_required, const map::Token& row, const std::string& source) {
  if (source.empty()) return true;
  if (tls_required) return row.allows_plain_http && row.id != map::first_token_id;
  return row.allows_plain_http || is_in_networks("127.0.0.0/8 ::1/128", source);
}

Admission judge_token(const TokenFacts& facts, const Request& request, bool is_of_file) {
  if (request.is_local_root && request.token.empty())
    return {.caller = {.name = std::string(map::local_caller_name), .role = Role::admin}};
  const auto id = id_of_token(request.token);
  if (!id && is_of_file) return admission_of(facts, map::first_token(facts.tokens), request, "");
  if (const auto found = facts.tokens.find(id.value_or(0)); found != facts.tokens.end()) {
    const map::Token& row = found->second;
    const std::string digest = digest_of_token(request.token);
    if (same_secret(digest, row.digest) || same_secret(digest, row.old_digest))
      return admission_of(facts, row, request, digest);
  }
  if (id && !facts.is_current)
    return {names::no_quorum,
            "this management service cannot check the token: the beacons have no "
            "quorum, or cannot be reached"};
  return {names::not_authorised, std::string(no_valid_token)};
}

// A member that has departed needs no proof to be told so: the list no longer has its keys.
Admission judge_member(const map::MemberList& list, ClusterId self, const MemberClaim& claim,
                       bool is_current) {
  const auto standing =
      map::standing_of(list, self, {claim.cluster, claim.membership, claim.own_membership});
  if (standing == map::Standing::departed)
    return {names::not_member, "the cluster that asks has left the system, or was forgotten"};
  if (standing == map::Standing::stranger && !is_current)
    return {names::no_quorum, "its beacons have no quorum, or cannot be reached"};
  if (standing == map::Standing::stranger)
    return {names::not_authorised, "it is in no system with the cluster that asks"};
  if (!claim.is_proven)
    return {names::not_authorised, "it does not know the key of the node that asks"};
  const std::string& member = list.at(claim.cluster).name;
  if (claim.role.empty()) return {.caller = {.name = "@" + member, .role = Role::admin}};
  const Caller caller{.name = claim.token_name + "@" + member,
                      .role = map::parse_token_role(claim.role).value_or(Role::host),
                      .tenant = map::owner_from_text(claim.tenant).name};
  if (caller.role != Role::host) return {.caller = caller};
  // It has no rights until its member has stated them (system/host_tokens.h).
  if (claim.host_token != 0) return {.caller = {.name = caller.name, .home = claim.cluster}};
  return {names::forbidden, fmt::format("token '{}' has no role in this cluster", caller.name),
          caller};
}

}  // namespace sp::mgmt

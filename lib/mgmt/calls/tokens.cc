// Calls about tokens. Only the answers of SpTokenCreate and SpTokenRotate contain a secret.
#include <fmt/format.h>

#include <set>

#include "api/calls/tenants.h"
#include "cluster/map/network.h"
#include "cluster/map/token_computer.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/calls/tenants.h"
#include "mgmt/planning/admission.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/volume_index.h"
#include "mgmt/requests/context.h"
#include "mgmt/requests/gate.h"
#include "mgmt/system/host_tokens.h"

namespace sp::mgmt {

namespace {

constexpr uint64_t default_grace_s = 86400;
constexpr auto nodes_know_within = std::chrono::seconds(1);
constexpr auto token_file_read_within = std::chrono::seconds(2);

void put_moment(Json& json, std::string_view key, int64_t time_ms) {
  time_ms == 0 ? json.key(key).null() : json.key(key).number(time_ms / 1000);
}

void put_holder(Json& json, const map::Token& row) {
  json.put("name", row.name).put("role", row.role);
  row.tenant.empty() ? json.key("tenant").null() : json.put("tenant", row.tenant);
  row.node == 0 ? json.key("node").null() : json.put_number("node", row.node);
  put_moment(json, "expires", row.expires_ms);
  json.put("rules", row.rules.empty() ? "default" : row.rules);
}

std::string_view token_state(const map::Token& row, int64_t now_ms) {
  if (row.revoked_ms != 0) return "revoked";
  if (row.is_suspended) return "suspended";
  return row.is_valid_at(now_ms) ? "valid" : "expired";
}

void put_token(Json& json, const Context& context, map::Token row, const Gate::Uses& uses) {
  for (const std::string& digest : {row.digest, row.old_digest})
    if (const auto use = uses.find(digest); use != uses.end()) map::note_use(row, use->second);
  const int64_t now_ms = context.time_ms();
  put_holder(json.begin_object().put_number("id", row.id), row);
  json.key("volumes").begin_array();
  for (const VolumeId id : row.volumes)
    if (context.map().volumes.contains(id) && is_shown(context.map(), id))
      json.text(shown_name(context.map(), context.map().volumes.at(id)));
  for (const auto& [id, owner] : row.volumes_elsewhere) json.text("~" + id);
  json.end_array();
  json.put("state", token_state(row, now_ms)).key("networks").begin_array();
  for (const std::string& network : map::listed_words(row.networks)) json.text(network);
  const bool is_closed = row.id == map::first_token_id && context.map().cluster.api_tls_required;
  json.end_array().put_boolean("plainHttp", row.allows_plain_http && !is_closed);
  put_moment(json, "created", row.created_ms);
  put_moment(json, "lastUsed", row.used_ms);
  const bool rotates = now_ms < row.old_until_ms && row.revoked_ms == 0;
  put_moment(json, "oldValidUntil", rotates ? row.old_until_ms : 0);
  put_moment(json, "oldLastUsed", rotates ? row.old_used_ms : 0);
  json.put("lastFrom", row.used_from);
  const NodeId computer = map::computer_of(context.map(), row);
  computer == 0 ? json.key("computer").null() : json.put_number("computer", computer);
  json.end_object();
}

Reply tokens_list(Context& context) {
  const auto& tokens = context.map().tokens;
  const auto& gate = context.core().options.access.gate;
  const Gate::Uses uses = gate ? gate->uses() : Gate::Uses();
  Json json;
  json.begin_array();
  if (tokens.empty()) put_token(json, context, map::first_token(tokens), uses);
  for (const auto& [id, row] : tokens) put_token(json, context, row, uses);
  return json.end_array().take();
}

Reply who_am_i(Context& context) {
  const map::Map& map = context.map();
  const Caller& caller = context.caller();
  const auto row = map.tokens.find(caller.token_id);
  const map::Token without_row{.name = caller.name, .role = std::string(role_word(caller.role))};
  Json json;
  put_holder(json.begin_object(), row == map.tokens.end() ? without_row : row->second);
  json.put("cluster", map.cluster.name).put_boolean("maySetLimits", may_set_limits(map, caller));
  if (const map::Tenant* const tenant = tenant_of(map, caller))
    put_quota(json.put("prefix", tenant->prefix), *tenant,
              context.index().tenants().of(map, caller.tenant));
  else
    json.put("prefix", "").key("quota").null().key("usage").null();
  json.put_boolean(
      "plainHttp",
      may_come_in_clear(map.cluster.api_tls_required,
                        row == map.tokens.end() ? map::first_token(map.tokens) : row->second,
                        context.request().source));
  json.key("calls").begin_array();
  for (const Call& call : *context.core().calls)
    if (may_call(map, caller, call.rule))
      json.text(fmt::format("{} {}", call.method, call.path.substr(0, call.path.find("/{"))));
  return json.end_array().end_object().take();
}

std::string read_token_networks(const Schema::Texts& texts, Fields& faults) {
  std::set<std::string> networks;
  for (const std::string& text : texts) {
    if (const auto network = map::Network::parse(text))
      networks.insert(network->text());
    else
      faults.fault(fmt::format("networks: '{}' is not an address, or a network like 10.0.0.0/24",
                               text.substr(0, 64)));
  }
  return fmt::format("{}", fmt::join(networks, " "));
}

std::vector<VolumeId> read_token_volumes(Context& context, const Schema::Texts& names,
                                         Fields& faults) {
  std::set<VolumeId> volumes;
  for (const std::string& name : names) {
    if (const auto found = volume_or_snapshot(context, name); found.ok())
      volumes.insert((*found)->id);
    else
      faults.missing(found.error().message());
  }
  return {volumes.begin(), volumes.end()};
}

Task<Result<map::VolumesElsewhere>> token_volumes_elsewhere(Context& context,
                                                            TokenSettings& wanted) {
  if (!wanted.volumes) return map::VolumesElsewhere();
  return take_volumes_elsewhere(context, *wanted.volumes);
}

Result<map::UpdateToken> read_token_settings(Context& context, const TokenSettings& wanted,
                                             Fields& faults) {
  map::UpdateToken update{.allows_plain_http = wanted.plain_http};
  if (const auto seconds = wanted.expires_in_s)
    update.expires_ms =
        *seconds == 0 ? 0 : context.time_ms() + static_cast<int64_t>(*seconds) * 1000;
  if (wanted.networks) update.networks = read_token_networks(*wanted.networks, faults);
  if (wanted.volumes) update.volumes = read_token_volumes(context, *wanted.volumes, faults);
  if (wanted.rules) update.rules = wanted.rules == "default" ? "" : *wanted.rules;
  SP_CHECK(faults.finish());
  return update;
}

// The caller may use the token at once, at any management service. So the answer waits for the
// other nodes. It is given even if one is late, because nobody else has the secret.
Reply commit_token(Context& context, map::Command command, std::string name,
                   std::string secret = "") {
  SP_AWAIT(const uint64_t index, context.propose(std::move(command)));
  if (!context.is_dry_run())
    SP_AWAIT_DONE(io::best_effort(context.core().confirm(index, nodes_know_within)));
  co_return encode(TokenChanged{name, secret});
}

Reply token_create(Context& context, SpTokenCreate request, Fields& faults) {
  SP_AWAIT(const auto elsewhere, token_volumes_elsewhere(context, request.settings));
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const auto settings, read_token_settings(context, request.settings, faults));
  map::Token row{.id = map::next_token_id(context.map()), .created_ms = context.time_ms()};
  row.name = request.name.substr(0, limits::name_bytes_max);
  row.role = request.role;
  row.tenant = request.tenant.value_or("").substr(0, limits::name_bytes_max);
  row.node = request.node;
  row.computer = request.computer;
  map::update_token(row, settings);
  row.volumes_elsewhere = elsewhere;
  const std::string secret = draw_token(row.id, context.host().random);
  row.digest = digest_of_token(secret);
  SP_AWAIT_RETURN(commit_token(context, map::CreateToken{row}, row.name, secret));
}

// The time of "expiresIn" counts from the creation. The secret cannot be told again.
Reply compare_token(Context& context, SpTokenCreate request, Fields& faults) {
  SP_AWAIT(const auto elsewhere, token_volumes_elsewhere(context, request.settings));
  const map::Token* const row = map::token_named(context.map(), request.name);
  if (row == nullptr || row->revoked_ms != 0) co_return nothing_exists;
  SP_CO_TRY(map::UpdateToken update, read_token_settings(context, request.settings, faults));
  update.volumes_elsewhere = elsewhere;
  if (const uint64_t seconds = request.settings.expires_in_s.value_or(0); seconds != 0) {
    update.expires_ms = row->created_ms + static_cast<int64_t>(seconds) * 1000;
    if (std::abs(*update.expires_ms - row->expires_ms) < 1000) update.expires_ms.reset();
  }
  map::Token asked = *row;
  map::update_token(asked, update);
  asked.role = request.role;
  asked.tenant = request.tenant.value_or(row->tenant);
  if (request.node != 0) asked.node = request.node;
  if (request.computer != 0) asked.computer = request.computer;
  Differences differences;
  differences.add("state", token_state(*row, context.time_ms()), "valid");
  differences.add_rows(*row, asked, [&context](Json& json, const map::Token& one) {
    put_token(json, context, one, {});
  });
  SP_AWAIT_RETURN(
      differences.verdict(fmt::format("token '{}'", row->name), encode(TokenChanged{row->name})));
}

Result<const map::Token*> existing_token(const map::Map& map, const std::string& name) {
  if (const map::Token* const row = map::token_named(map, name)) return row;
  return Error(Code::not_found, "no token has this name; 'sp-token list' shows the names");
}

// Whether the token of this request would be refused with these settings, now or some day.
bool shuts_caller_out(const Context& context, map::Token row, const map::UpdateToken& update) {
  if (row.id != context.caller().token_id) return false;
  if (row.expires_ms == 0 && update.expires_ms.value_or(0) != 0) return true;
  map::update_token(row, update);
  const std::map<uint32_t, map::Token> tokens{{row.id, row}};
  const TokenFacts facts{tokens, context.map().cluster.api_tls_required, context.time_ms(), true};
  return !judge_token(facts, context.request(), true).error.empty();
}

Error token_lockout(const Context& context) {
  return Error(Code::refused,
               fmt::format("this would shut out token '{}', which makes this request: ask with "
                           "another token of the role admin, or use force",
                           context.caller().name));
}

Reply token_update(Context& context, SpTokenUpdate request, Fields& faults) {
  SP_AWAIT(const auto elsewhere, token_volumes_elsewhere(context, request.settings));
  SP_CO_TRY(map::UpdateToken update, read_token_settings(context, request.settings, faults));
  SP_CO_TRY(const map::Token* const row, existing_token(context.map(), request.name));
  update.id = row->id;
  update.resume = request.resume;
  update.volumes_elsewhere = elsewhere;
  if (!request.force && shuts_caller_out(context, *row, update)) co_return token_lockout(context);
  SP_AWAIT_RETURN(commit_token(context, update, row->name));
}

Reply token_rotate(Context& context, SpTokenRotate request) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Token* const row, existing_token(context.map(), request.name));
  const auto grace_s = static_cast<int64_t>(request.grace_s.value_or(default_grace_s));
  const int64_t now_ms = context.time_ms();
  // A repeated request must not end the secret that programs still use.
  if (grace_s != 0 && now_ms < row->old_until_ms && row->revoked_ms == 0)
    co_return Error(Code::refused,
                    fmt::format("token '{0}' has two valid secrets: first end the older one "
                                "with 'sp-token revoke {0} --old'",
                                row->name));
  const std::string secret = draw_token(row->id, context.host().random);
  const int64_t until_ms = grace_s == 0 ? 0 : now_ms + grace_s * 1000;
  const map::RotateToken rotate{row->id, digest_of_token(secret), until_ms};
  SP_AWAIT_RETURN(commit_token(context, rotate, row->name, secret));
}

// The administrator may have replaced the file a moment ago.
Reply revoke_first(Context& context, map::RevokeToken revoke) {
  SP_CO_CHECK(context.check_may_wait());
  const auto is_replaced = [gate = context.core().options.access.gate] {
    return !gate || !gate->holds_first();
  };
  SP_AWAIT_CHECK(context.wait(is_replaced, token_file_read_within));
  if (!is_replaced())
    co_return Error(
        Code::refused,
        fmt::format("the token_file of node {} still holds token 'first', so the "
                    "services there need it: replace it as sp-token(8) says, or use force",
                    context.self().node));
  SP_AWAIT_RETURN(commit_token(context, revoke, std::string(map::first_token_name)));
}

Reply token_revoke(Context& context, SpTokenRevoke request) {
  SP_TRY(const map::Token* const row, existing_token(context.map(), request.name));
  if (row->revoked_ms != 0) return context.ok();
  if (request.old) {
    const map::UpdateToken update{.id = row->id, .end_old = true};
    if (!request.force && shuts_caller_out(context, *row, update)) return token_lockout(context);
    return commit_token(context, update, row->name);
  }
  if (!request.force && row->id == context.caller().token_id) return token_lockout(context);
  const map::RevokeToken revoke{row->id, context.time_ms(), request.force};
  if (!request.force && row->id == map::first_token_id) return revoke_first(context, revoke);
  return commit_token(context, revoke, row->name);
}

}  // namespace

CallRows token_calls() {
  return {{{"GET", "SpWhoAmI",
            "Describe the token of the request, and list the calls that it may make.",
            needs(Role::viewer, Scope::tenants_and_hosts), even_without_quorum},
           who_am_i},
          {{"GET", "SpTokensList", "List the tokens, without their secrets.", needs(Role::admin)},
           tokens_list},
          Call(token_create).or_existing(compare_token),
          token_update,
          token_rotate,
          token_revoke};
}

}  // namespace sp::mgmt

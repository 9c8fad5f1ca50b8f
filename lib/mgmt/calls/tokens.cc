// Calls about tokens. Only the answers of SpTokenCreate and SpTokenRotate contain a secret.
#include <fmt/format.h>

#include <set>

#include "api/fields.h"
#include "cluster/map/network.h"
#include "mgmt/admission.h"
#include "mgmt/calls.h"
#include "mgmt/calls/tenants.h"
#include "mgmt/gate.h"
#include "mgmt/prefixes.h"
#include "mgmt/scope.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/target_steps.h"

namespace sp::api {

namespace {

constexpr size_t token_networks_max = 64;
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
  json.put("lastFrom", row.used_from).end_object();
}

void tokens_list(const ContextPtr& context) {
  const auto& tokens = context->map().tokens;
  const auto& gate = context->core().options.access.gate;
  const Gate::Uses uses = gate ? gate->uses() : Gate::Uses();
  Json json;
  json.begin_array();
  if (tokens.empty()) put_token(json, *context, map::first_token(tokens), uses);
  for (const auto& [id, row] : tokens) put_token(json, *context, row, uses);
  context->reply(json.end_array().take());
}

void who_am_i(const ContextPtr& context) {
  const map::Map& map = context->map();
  const Caller& caller = context->caller();
  const auto row = map.tokens.find(caller.token_id);
  const map::Token without_row{.name = caller.name, .role = std::string(role_word(caller.role))};
  Json json;
  put_holder(json.begin_object(), row == map.tokens.end() ? without_row : row->second);
  json.put("cluster", map.cluster.name).put_boolean("maySetLimits", may_set_limits(map, caller));
  if (const map::Tenant* const tenant = tenant_of(map, caller))
    put_quota(json.put("prefix", tenant->prefix), *tenant,
              map::usage_of_tenant(map, caller.tenant));
  else
    json.put("prefix", "").key("quota").null().key("usage").null();
  json.put_boolean(
      "plainHttp",
      may_come_in_clear(map.cluster.api_tls_required,
                        row == map.tokens.end() ? map::first_token(map.tokens) : row->second,
                        context->request().source));
  json.key("calls").begin_array();
  for (const Call& call : calls())
    if (may_call(map, caller, call.rule))
      json.text(fmt::format("{} {}", call.method, call.path.substr(0, call.path.find("/{"))));
  context->reply(json.end_array().end_object().take());
}

std::string read_token_networks(Fields& fields) {
  std::set<std::string> networks;
  for (const std::string& text : fields.texts("networks", token_networks_max)) {
    if (const auto network = map::Network::parse(text))
      networks.insert(network->text());
    else
      fields.fault(fmt::format("networks: '{}' is not an address, or a network like 10.0.0.0/24",
                               text.substr(0, 64)));
  }
  return fmt::format("{}", fmt::join(networks, " "));
}

std::vector<VolumeId> read_token_volumes(Fields& fields, Context& context) {
  std::set<VolumeId> volumes;
  for (const std::string& name : fields.texts("volumes", limits::attachments_per_client_max)) {
    if (const auto found = volume_or_snapshot(context, name); found.ok())
      volumes.insert((*found)->id);
    else
      fields.missing(found.error().message());
  }
  return {volumes.begin(), volumes.end()};
}

// The members that creating and updating share.
map::UpdateToken read_token_settings(Fields& fields, Context& context) {
  map::UpdateToken update;
  if (const auto seconds = fields.number("expiresIn", 0, UINT32_MAX))
    update.expires_ms =
        *seconds == 0 ? 0 : context.time_ms() + static_cast<int64_t>(*seconds) * 1000;
  if (fields.has("networks")) update.networks = read_token_networks(fields);
  if (fields.has("volumes")) update.volumes = read_token_volumes(fields, context);
  update.allows_plain_http = fields.boolean("plainHttp");
  const std::string rules =
      fields.choice("rules", {"default", careful_rules, driver_rules, multi_cluster_rules});
  if (!rules.empty()) update.rules = rules == "default" ? "" : rules;
  return update;
}

// The caller may use the token at once, at any management service. So the answer waits for the
// other nodes. It is given even if one is late, because nobody else has the secret.
void agree_on_token(const ContextPtr& context, const map::Command& command, const std::string& name,
                    const std::string& token) {
  Json json;
  json.begin_object().put_boolean("ok", true).put("name", name);
  if (!token.empty()) json.put("token", token);
  const auto answer = std::make_shared<const std::string>(json.end_object().take());
  context->command(command, [context, answer](uint64_t index) {
    context->member().confirm(index, nodes_know_within, [context, answer](const Status&) {
      if (!context->core().closed) context->reply(*answer);
    });
  });
}

void create_token_in_turn(const ContextPtr& context, const map::VolumesElsewhere& elsewhere) {
  Fields fields(context->json());
  fields.require("name");
  fields.require("role");
  map::Token row{.id = map::next_token_id(context->map()), .created_ms = context->time_ms()};
  row.name = fields.text("name").value_or("").substr(0, limits::name_bytes_max);
  row.role = fields.choice("role", {"viewer", "host", "volumes", "operator", "admin"});
  row.tenant = fields.text("tenant").value_or("").substr(0, limits::name_bytes_max);
  // An empty variable in a script must not give a token for all tenants.
  if (fields.has("tenant") && row.tenant.empty()) fields.fault("tenant must not be empty");
  row.node = static_cast<NodeId>(fields.number("node", 1, map::host_number_last).value_or(0));
  map::update_token(row, read_token_settings(fields, *context));
  row.volumes_elsewhere = elsewhere;
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const std::string token = draw_token(row.id, context->host().random);
  row.digest = digest_of_token(token);
  agree_on_token(context, map::CreateToken{row}, row.name, token);
}

void token_create(const ContextPtr& context) {
  take_volumes_elsewhere(context, [context](const map::VolumesElsewhere& elsewhere) {
    context->in_turn([context, elsewhere] { create_token_in_turn(context, elsewhere); });
  });
}

// Ends the reading of `fields`. Null: the request has failed.
const map::Token* token_argument(Context& context, Fields& fields) {
  if (const Status status = fields.finish(); !status.ok()) {
    context.fail(status.error());
    return nullptr;
  }
  const map::Token* const row = map::token_named(context.map(), context.argument(0));
  if (row == nullptr)
    context.fail(names::does_not_exist, "no token has this name; 'sp-token list' shows the names");
  return row;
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

void fail_as_lockout(Context& context) {
  context.fail(names::refused,
               fmt::format("this would shut out token '{}', which makes this request: ask with "
                           "another token of the role admin, or use force",
                           context.caller().name));
}

void update_token_with(const ContextPtr& context, const map::VolumesElsewhere& elsewhere) {
  Fields fields(context->json());
  map::UpdateToken update = read_token_settings(fields, *context);
  update.resume = fields.boolean("resume").value_or(false);
  const bool force = fields.boolean("force").value_or(false);
  const map::Token* const row = token_argument(*context, fields);
  if (row == nullptr) return;
  update.id = row->id;
  update.volumes_elsewhere = elsewhere;
  if (!force && shuts_caller_out(*context, *row, update)) return fail_as_lockout(*context);
  agree_on_token(context, update, row->name, "");
}

void token_update(const ContextPtr& context) {
  take_volumes_elsewhere(context, [context](const map::VolumesElsewhere& elsewhere) {
    update_token_with(context, elsewhere);
  });
}

void rotate_token_in_turn(const ContextPtr& context) {
  Fields fields(context->json());
  const uint64_t grace_s = fields.number("grace", 0, UINT32_MAX).value_or(default_grace_s);
  const map::Token* const row = token_argument(*context, fields);
  if (row == nullptr) return;
  const int64_t now_ms = context->time_ms();
  // A repeated request must not end the secret that programs still use.
  if (grace_s != 0 && now_ms < row->old_until_ms && row->revoked_ms == 0)
    return context->fail(names::refused,
                         fmt::format("token '{0}' has two valid secrets: first end the older one "
                                     "with 'sp-token revoke {0} --old'",
                                     row->name));
  const std::string token = draw_token(row->id, context->host().random);
  const int64_t until_ms = grace_s == 0 ? 0 : now_ms + static_cast<int64_t>(grace_s) * 1000;
  agree_on_token(context, map::RotateToken{row->id, digest_of_token(token), until_ms}, row->name,
                 token);
}

void token_rotate(const ContextPtr& context) {
  context->in_turn([context] { rotate_token_in_turn(context); });
}

// The administrator may have replaced the file a moment ago.
void revoke_first(const ContextPtr& context, const map::RevokeToken& revoke) {
  if (!context->may_wait()) return;
  const auto is_replaced = [gate = context->core().options.access.gate] {
    return !gate || !gate->holds_first();
  };
  context->wait(is_replaced, token_file_read_within, [context, revoke, is_replaced](bool) {
    if (is_replaced())
      return agree_on_token(context, revoke, std::string(map::first_token_name), "");
    context->fail(
        names::refused,
        fmt::format("the token_file of node {} still holds token 'first', so the "
                    "services there need it: replace it as sp-token(8) says, or use force",
                    context->self().node));
  });
}

void token_revoke(const ContextPtr& context) {
  Fields fields(context->json());
  const bool only_old = fields.boolean("old").value_or(false);
  const bool force = fields.boolean("force").value_or(false);
  const map::Token* const row = token_argument(*context, fields);
  if (row == nullptr) return;
  if (row->revoked_ms != 0) return context->reply_ok();
  if (only_old) {
    const map::UpdateToken update{.id = row->id, .end_old = true};
    if (!force && shuts_caller_out(*context, *row, update)) return fail_as_lockout(*context);
    return agree_on_token(context, update, row->name, "");
  }
  if (!force && row->id == context->caller().token_id) return fail_as_lockout(*context);
  const map::RevokeToken revoke{row->id, context->time_ms(), force};
  if (!force && row->id == map::first_token_id) return revoke_first(context, revoke);
  agree_on_token(context, revoke, row->name, "");
}

}  // namespace

CallRows token_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpWhoAmI", who_am_i,
       "Describe the token of the request, and list the calls that it may make.",
       needs(Role::viewer, Scope::tenants_and_hosts), even_without_quorum},
      {"GET", "SpTokensList", tokens_list, "List the tokens, without their secrets.",
       needs(Role::admin)},
      {"POST", "SpTokenCreate", token_create, "Create a token.", needs(Role::admin)},
      {"POST", "SpTokenUpdate/{name}", token_update, "Change the settings of a token.",
       needs(Role::admin)},
      {"POST", "SpTokenRotate/{name}", token_rotate, "Give a token a new secret.",
       needs(Role::admin)},
      {"POST", "SpTokenRevoke/{name}", token_revoke, "End a token permanently.",
       needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api

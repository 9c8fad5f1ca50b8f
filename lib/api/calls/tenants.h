// The calls about tenants (sp-tenant(8)) and tokens (sp-token(8)).
#pragma once
#include "api/calls/volume_members.h"
#include "cluster/map/owner.h"

namespace sp::api {

// An optional member that restricts a tenant. A word in place of the value lifts the restriction.
template <class T>
struct Restriction {
  std::optional<T> value{};
  bool is_lifted = false;
  void declare(Schema& v, std::string_view key, std::string word, const Rule& rule) {
    if (v.reader()) is_lifted = v.reader()->object()[key].text_or_empty() == word;
    is_lifted ? v(key, word) : v(key, value, rule);
  }
};

struct TenantSettings {
  static constexpr size_t templates_max = 64, list_max = 4096;
  std::optional<std::string> prefix{};
  Restriction<uint64_t> max_bytes{}, max_volumes{}, max_snapshots{};
  std::optional<bool> may_set_limits{};
  Restriction<std::vector<std::string>> templates{}, policies{};
  std::optional<uint32_t> generation{};
  std::optional<std::vector<std::string>> hosts{}, images{};
  Restriction<std::vector<NodeId>> nodes{};
  LimitsWish limits{};
  void fields(Schema& v) {
    v("prefix", prefix);
    max_bytes.declare(v, "maxBytes", "-", as::range(0, map::no_quota));
    max_volumes.declare(v, "maxVolumes", "-", as::range(0, map::no_quota));
    max_snapshots.declare(v, "maxSnapshots", "-", as::range(0, map::no_quota));
    v("maySetLimits", may_set_limits);
    templates.declare(v, "templates", "all", as::texts(templates_max));
    v.check(templates.value != Schema::Texts(), "templates: name at least one, or say \"all\"");
    policies.declare(v, "policies", "all", as::texts(templates_max));
    v.check(policies.value != Schema::Texts(), "policies: name at least one, or say \"all\"");
    v("generation", generation, as::range(0, map::tenant_generation_max));
    v("hosts", hosts, as::texts(list_max));
    v("images", images, as::local | as::texts(list_max));
    nodes.declare(v, "nodes", "all", as::ids(map::host_number_last));
    limits.tenant_fields(v);
  }
};

struct SpTenantCreate {
  static constexpr CallInfo call{"POST", "SpTenantCreate", "Create a tenant.", needs(Role::admin)};
  std::string name{};
  TenantSettings settings{};
  void fields(Schema& v) {
    v("name", name);
    settings.fields(v);
  }
};

struct SpTenantUpdate {
  static constexpr CallInfo call{"POST", "SpTenantUpdate/{tenant}", "Change a tenant.",
                                 needs(Role::admin)};
  std::string tenant{};
  TenantSettings settings{};
  void fields(Schema& v) {
    v.path(tenant);
    settings.fields(v);
  }
};

struct SpTenantDelete {
  static constexpr CallInfo call{"POST", "SpTenantDelete/{tenant}",
                                 "Delete a tenant that has no volumes, snapshots or tokens.",
                                 needs(Role::admin)};
  std::string tenant{};
  bool force = false;
  void fields(Schema& v) {
    v.path(tenant);
    v("force", force, as::optional);
  }
};

struct SpVolumeSetTenant {
  static constexpr CallInfo call{"POST", "SpVolumeSetTenant/{volume}",
                                 "Set the tenant of a snapshot, or of a volume and its snapshots.",
                                 needs(Role::admin)};
  std::string volume{};
  std::string tenant{};  // empty: none
  bool keep_access = false, merge = false;
  void fields(Schema& v) {
    v.path(volume);
    v("tenant", tenant, as::tenant);
    v("keepAccess", keep_access, as::optional);
    v("merge", merge, as::optional);
  }
};

struct TokenSettings {
  static constexpr size_t networks_max = 64;
  std::optional<uint64_t> expires_in_s{};  // 0: never
  std::optional<std::vector<std::string>> networks{}, volumes{};
  std::optional<bool> plain_http{};
  std::optional<std::string> rules{};
  void fields(Schema& v) {
    v("expiresIn", expires_in_s, as::range(0, UINT32_MAX));
    v("networks", networks, as::texts(networks_max));
    v("volumes", volumes, as::local | as::texts(limits::attachments_per_client_max));
    v("plainHttp", plain_http);
    v("rules", rules, as::choice("default careful driver multi-cluster"));
  }
};

struct TokenChanged {
  std::string name{};
  std::string token{};  // the secret, if it is new
  bool ok = true;
  void fields(Schema& v) {
    v("ok", ok);
    v("name", name);
    v("token", token, as::optional);
  }
};

struct SpTokenCreate {
  static constexpr CallInfo call{"POST", "SpTokenCreate", "Create a token.", needs(Role::admin)};
  using Answer = TokenChanged;
  std::string name{}, role{};
  std::optional<std::string> tenant{};
  NodeId node = 0, computer = 0;
  TokenSettings settings{};
  void fields(Schema& v) {
    v("name", name);
    v("role", role, as::choice("viewer host volumes operator admin"));
    v("tenant", tenant, as::tenant);
    // An empty variable in a script must not give a token for all tenants.
    if (v.reader() && v.reader()->has("tenant"))
      v.check(!tenant.value_or("").empty(), "tenant must not be empty");
    v("node", node, as::optional | as::range(1, map::host_number_last));
    v("computer", computer, as::optional | as::range(1, map::host_number_last));
    settings.fields(v);
  }
};

struct SpTokenUpdate {
  static constexpr CallInfo call{"POST", "SpTokenUpdate/{name}", "Change the settings of a token.",
                                 needs(Role::admin)};
  using Answer = TokenChanged;
  std::string name{};
  TokenSettings settings{};
  bool resume = false, force = false;
  void fields(Schema& v) {
    v.path(name);
    settings.fields(v);
    v("resume", resume, as::optional);
    v("force", force, as::optional);
  }
};

struct SpTokenRotate {
  static constexpr CallInfo call{"POST", "SpTokenRotate/{name}", "Give a token a new secret.",
                                 needs(Role::admin)};
  using Answer = TokenChanged;
  std::string name{};
  std::optional<uint64_t> grace_s{};  // how long the old secret stays valid
  void fields(Schema& v) {
    v.path(name);
    v("grace", grace_s, as::range(0, UINT32_MAX));
  }
};

struct SpTokenRevoke {
  static constexpr CallInfo call{"POST", "SpTokenRevoke/{name}", "End a token permanently.",
                                 needs(Role::admin)};
  using Answer = Value;
  std::string name{};
  bool old = false, force = false;
  void fields(Schema& v) {
    v.path(name);
    v("old", old, as::optional);
    v("force", force, as::optional);
  }
};

}  // namespace sp::api

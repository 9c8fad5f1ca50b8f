// The calls of sp-security(8).
#include "api/calls/security.h"
#include "mgmt/planning/security_points.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

Reply security_show(Context& context) {
  const map::Cluster& cluster = context.map().cluster;
  Json json;
  json.begin_object().put_boolean("nodeKeysRequired", cluster.node_keys_required);
  json.put_boolean("apiTlsRequired", cluster.api_tls_required);
  json.put_boolean("dataEncrypted", cluster.data_encrypted).put_boolean("aes256", cluster.aes_256);
  json.key("points").begin_array();
  for (const SecurityPoint& point : security_points(context.map(), context.time_ms())) {
    json.begin_object()
        .put("point", point.name)
        .put("state", point.risk.empty() ? "closed" : "open");
    json.put("risk", point.risk).put("step", point.step).end_object();
  }
  return json.end_array().end_object().take();
}

bool is_in_force(const map::SetSecurity& wanted, const map::Cluster& cluster) {
  return wanted.node_keys_required != !cluster.node_keys_required &&
         wanted.api_tls_required != !cluster.api_tls_required &&
         wanted.data_encrypted != !cluster.data_encrypted && wanted.aes_256 != !cluster.aes_256;
}

// Each command would give all nodes a new list of trusted keys, also one that changes nothing.
Reply security_set(Context& context, SpSecuritySet request) {
  SP_AWAIT_DONE(context.take_turn());
  if (!is_in_force(request.settings, context.map().cluster))
    SP_AWAIT_RETURN(context.commit_and_confirm(request.settings));
  context.end_turn();
  SP_AWAIT_CHECK(context.confirm(context.map().index));
  co_return context.ok();
}

}  // namespace

CallRows security_calls() {
  return {{{"GET", "SpSecurity", "Report the security settings, and what they leave open.",
            needs(Role::viewer)},
           security_show},
          security_set};
}

}  // namespace sp::mgmt

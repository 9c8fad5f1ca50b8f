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

Reply security_set(Context& context, SpSecuritySet request) {
  return context.commit_and_confirm(request.settings);
}

}  // namespace

CallRows security_calls() {
  return {{{"GET", "SpSecurity", "Report the security settings, and what they leave open.",
            needs(Role::viewer)},
           security_show},
          security_set};
}

}  // namespace sp::mgmt

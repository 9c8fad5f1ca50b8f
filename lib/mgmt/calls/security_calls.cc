// The calls of sp-security(8).
#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/security_points.h"

namespace sp::api {

namespace {

void security_show(const ContextPtr& context) {
  const map::Cluster& cluster = context->map().cluster;
  Json json;
  json.begin_object().put_boolean("nodeKeysRequired", cluster.node_keys_required);
  json.put_boolean("apiTlsRequired", cluster.api_tls_required);
  json.put_boolean("dataEncrypted", cluster.data_encrypted).put_boolean("aes256", cluster.aes_256);
  json.key("points").begin_array();
  for (const SecurityPoint& point : security_points(context->map(), context->time_ms())) {
    json.begin_object()
        .put("point", point.name)
        .put("state", point.risk.empty() ? "closed" : "open");
    json.put("risk", point.risk).put("step", point.step).end_object();
  }
  context->reply(json.end_array().end_object().take());
}

void security_set(const ContextPtr& context) {
  Fields fields(context->json());
  const map::SetSecurity command{fields.boolean("nodeKeysRequired"),
                                 fields.boolean("apiTlsRequired"), fields.boolean("dataEncrypted"),
                                 fields.boolean("aes256")};
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command_and_confirm(command);
}

}  // namespace

CallRows security_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpSecurity", security_show,
       "Report the security settings, and what they leave open.", needs(Role::viewer)},
      {"POST", "SpSecuritySet", security_set, "Change the security settings.", needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api

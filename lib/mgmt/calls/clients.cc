// Calls that tell whether clients have done what was asked of them.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "mgmt/calls.h"
#include "mgmt/views.h"
#include "platform/base/client_id.h"
#include "platform/base/units.h"

namespace sp::api {

namespace {

// Whether the client has all of its attachments as they are asked for.
std::string_view config_status(const map::Map& map, ClientId client) {
  const auto service = map.services.find(map.service_of(client));
  if (service == map.services.end() || !service->second.up) return "down";
  const bool updating =
      std::any_of(map.attachments.begin(), map.attachments.end(), [client](const auto& entry) {
        return entry.second.client == client && entry.second.state != map::AttachmentState::ready;
      });
  return updating ? "updating" : "ok";
}

void put_client(Json& json, const map::Map& map, ClientId client) {
  const std::string_view status = config_status(map, client);
  json.begin_object().put_number("id", client).put("configStatus", status);
  json.put_number("clientGeneration", status == "ok" ? map.index : 0);
  json.put_number("generation", map.index).put_number("delay", 0).end_object();
}

void clients_config_dump(const ContextPtr& context) {
  Json json;
  json.begin_array();
  for (const auto& [id, service] : context->map().services)
    if (id.kind == ServiceKind::client)
      put_client(json, context->map(), client_of(id.node, id.instance));
  json.end_array();
  context->reply(json.take());
}

void client_config_wait(const ContextPtr& context) {
  const auto number = parse_number(context->argument(0), servers_client - 1);
  if (!number.ok())
    return context->fail(names::invalid_param, "client: " + number.error().message());
  const auto client = static_cast<ClientId>(*number);
  if (context->map().services.count(context->map().service_of(client)) == 0)
    return context->fail(names::does_not_exist, fmt::format("client {} does not exist", client));
  if (!context->may_wait()) return;
  // The Context outlives the wait, so the map that both look at is there.
  Context* raw = context.get();
  context->wait([raw, client] { return config_status(raw->map(), client) != "updating"; },
                limits::api_wait_max,
                [raw, client](bool over) {
                  if (!over)
                    return raw->fail(names::timeout,
                                     fmt::format("client {} is still at its attachments "
                                                 "('sp-attach --list' says which)",
                                                 client));
                  Json json;
                  json.begin_array();
                  put_client(json, raw->map(), client);
                  raw->reply(json.end_array().take());
                });
}

}  // namespace

CallRows client_calls() {
  static constexpr Call rows[] = {
      {"GET", "ClientsConfigDump", clients_config_dump,
       "Report for each client whether it has carried out all changes of its attachments.",
       needs(Role::viewer)},
      {"GET", "ClientConfigWait/{client}", client_config_wait,
       "Like ClientsConfigDump for one client, but wait until that client has carried out the "
       "changes.",
       needs(Role::viewer, Scope::platforms)},
  };
  return rows;
}

}  // namespace sp::api

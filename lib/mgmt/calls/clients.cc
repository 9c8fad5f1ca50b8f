// Calls that tell whether clients have done what was asked of them.
#include <fmt/format.h>

#include <algorithm>

#include "mgmt/calls/arguments.h"
#include "mgmt/planning/views.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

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

Reply clients_config_dump(Context& context) {
  Json json;
  json.begin_array();
  for (const auto& [id, service] : context.map().services)
    if (id.kind == ServiceKind::client)
      put_client(json, context.map(), client_of(id.node, id.instance));
  json.end_array();
  return json.take();
}

Reply client_config_wait(Context& context) {
  SP_CO_TRY(const ClientId client, client_named(context.map(), context.argument(0)));
  SP_CO_CHECK(context.check_may_wait());
  const auto has_finished = [&] { return config_status(context.map(), client) != "updating"; };
  SP_AWAIT(const bool in_time, context.wait(has_finished, limits::api_wait_max));
  if (!in_time)
    co_return Error(Code::timed_out, fmt::format("client {} is still at its attachments "
                                                 "('sp-attach --list' says which)",
                                                 client));
  Json json;
  put_client(json.begin_array(), context.map(), client);
  co_return json.end_array().take();
}

}  // namespace

CallRows client_calls() {
  return {{{"GET", "ClientsConfigDump",
            "Report for each client whether it has carried out all changes of its attachments.",
            needs(Role::viewer)},
           clients_config_dump},
          {{"GET", "ClientConfigWait/{client}",
            "Like ClientsConfigDump for one client, but wait until that client has carried out the "
            "changes.",
            needs(Role::viewer, Scope::platforms), waits_for_clients},
           client_config_wait}};
}

}  // namespace sp::mgmt

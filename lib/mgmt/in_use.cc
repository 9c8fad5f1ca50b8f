#include "mgmt/in_use.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/system/peers.h"
#include "mgmt/target_views.h"
#include "mgmt/views.h"
#include "platform/base/client_id.h"

namespace sp::api {

namespace {

constexpr auto gone_within = std::chrono::seconds(2), left_within = std::chrono::seconds(10);

std::string computer_text(const map::Map& map, NodeId id) {
  if (const auto host = map.client_hosts.find(id); host != map.client_hosts.end())
    return fmt::format("host {} ({})", id, host->second.name);
  const auto node = map.nodes.find(id);
  return fmt::format("node {}{}", id,
                     node == map.nodes.end() ? "" : " (" + node->second.name + ")");
}

// For a command in an advice. Its reader may be in another member, where names and client numbers
// mean something else.
std::string member_option(const map::Map& map) {
  if (map::directory_members(map).size() < 2) return "";
  return " --in " + member_name(map, map.cluster.id);
}

std::string in_use_text(const map::Map& map, const map::Attachment& row) {
  const ServiceId client = map.service_of(row.client);
  const auto volume = map.volumes.find(row.volume);
  const std::string name = volume == map.volumes.end() ? "" : shown_name(map, volume->second);
  const bool is_process = client.instance > 1;
  return fmt::format(
      "'{}' is attached at client {}, {}{}{}{}: {}sp-attach {} --detach --client {}{}", name,
      row.client, is_process ? "a process on " : "", computer_text(map, client.node),
      row.device.empty() ? "" : ", as ", row.device,
      is_process ? "end it, or: " : "first: ", name + member_option(map), row.client,
      is_process ? " --force" : "");
}

}  // namespace

bool is_abandoned(const map::Map& map, const map::Attachment& row) {
  const ServiceId client = map.service_of(row.client);
  const auto service = map.services.find(client);
  return client.instance > 1 && (service == map.services.end() || !service->second.up);
}

const map::Attachment* user_of(const map::Map& map, VolumeId volume) {
  for (auto at = map.attachments.lower_bound({volume, 0});
       at != map.attachments.end() && at->first.first == volume; ++at) {
    // A move to another member does without a snapshot that is deleted.
    const bool gives_way = at->second.device == map::mover_device && !map.departures.empty();
    if (!is_abandoned(map, at->second) && !gives_way) return &at->second;
  }
  return nullptr;
}

bool is_up(const map::Map& map, ClientId client) {
  const auto service = map.services.find(map.service_of(client));
  return service != map.services.end() && service->second.up;
}

bool refuse_exported(Context& context, VolumeId volume) {
  const map::Map& map = context.map();
  if (!map::is_exported(map, volume)) return false;
  const std::string name = shown_name(map, map.volumes.at(volume));
  const auto mark = map.export_marks.find(volume);
  if (mark != map.export_marks.end() && mark->second.exporter != map.cluster.id) {
    context.fail(
        context.careful() ? names::refused : names::in_use,
        fmt::format("'{}' is {}: first end that there, with sp-target unexport or sp-share "
                    "delete",
                    name, exported_text(map, volume)));
    return true;
  }
  const auto share = map.shares.find(map::export_key(map, volume));
  context.fail(context.careful() ? names::refused : names::in_use,
               fmt::format("'{}' is {}: first: {}{}", name, exported_text(map, volume),
                           share == map.shares.end() ? "sp-target unexport " + name
                                                     : "sp-share delete " + share->second.name,
                           member_option(map)));
  return true;
}

void when_detached(const ContextPtr& context, VolumeId volume, std::function<void()> then) {
  if (refuse_exported(*context, volume)) return;
  const map::Attachment* const user = user_of(context->map(), volume);
  if (user == nullptr) return then();
  const std::string_view name = context->careful() ? names::refused : names::in_use;
  const bool leaves = !context->careful() && user->leaves() && is_up(context->map(), user->client);
  if (context->map().service_of(user->client).instance == 1 && !leaves)
    return context->fail(name, in_use_text(context->map(), *user));
  if (!context->may_wait()) return;
  // The Context outlives the wait.
  Context* const raw = context.get();
  context->wait([raw, volume] { return user_of(raw->map(), volume) == nullptr; },
                leaves ? left_within : gone_within,
                [raw, volume, name, then = std::move(then)](bool over) {
                  const map::Attachment* const still = user_of(raw->map(), volume);
                  if (over || still == nullptr) return then();
                  raw->fail(name, in_use_text(raw->map(), *still));
                });
}

}  // namespace sp::api

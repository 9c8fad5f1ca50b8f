#include "mgmt/requests/in_use.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/planning/forms.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/views.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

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

// Drivers know this refusal by another name.
Error in_use_error(const Context& context, std::string text) {
  return error_named(context.careful() ? names::refused : names::in_use, std::move(text));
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

Status check_not_exported(Context& context, VolumeId volume) {
  const map::Map& map = context.map();
  if (!map::is_exported(map, volume)) return {};
  const std::string name = shown_name(map, map.volumes.at(volume));
  const auto mark = map.export_marks.find(volume);
  const auto share = map.shares.find(map::export_key(map, volume));
  std::string advice = "first: sp-target unexport " + name + member_option(map);
  if (mark != map.export_marks.end() && mark->second.exporter != map.cluster.id)
    advice = "first end that there, with sp-target unexport or sp-share delete";
  else if (share != map.shares.end())
    advice = "first: sp-share delete " + share->second.name + member_option(map);
  return in_use_error(context,
                      fmt::format("'{}' is {}: {}", name, exported_text(map, volume), advice));
}

Task<Status> wait_until_detached(Context& context, VolumeId volume, bool has_detached) {
  SP_CO_CHECK(check_not_exported(context, volume));
  const auto user = [&context, volume] { return user_of(context.map(), volume); };
  if (user() == nullptr) co_return {};
  const bool leaves = (has_detached || !context.careful()) && user()->leaves() &&
                      is_up(context.map(), user()->client);
  if (leaves || context.map().service_of(user()->client).instance != 1) {
    SP_CO_CHECK(context.check_may_wait());
    const auto is_free = [user] { return user() == nullptr; };
    SP_AWAIT_CHECK(context.wait(is_free, leaves ? left_within : gone_within));
    if (is_free()) co_return {};
  }
  co_return in_use_error(context, in_use_text(context.map(), *user()));
}

}  // namespace sp::mgmt

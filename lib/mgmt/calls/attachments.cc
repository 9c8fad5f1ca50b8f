// Calls that list attachments, and that attach and detach volumes.
#include "mgmt/calls/attachments.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/attachments.h"
#include "api/calls/lists.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/listed_rows.h"
#include "mgmt/planning/scope.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/planning/views.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/reassign.h"

namespace sp::mgmt {

namespace {

void put_attachment(Json& json, const map::Map& map, const map::Attachment& row) {
  const auto volume = map.volumes.find(row.volume);
  json.put_number("client", row.client)
      .put_number("pos", row.position)
      .put("rights", row.rights == map::Rights::read_write ? "rw" : "ro");
  json.put_boolean("snapshot", map::is_snapshot(map, row.volume))
      .put("volume", volume == map.volumes.end() ? "~" + global_id(map, row.volume)
                                                 : shown_name(map, volume->second));
  json.put("globalId", global_id(map, row.volume)).put("clusterId", location_id(map.cluster.id));
  if (const auto client = map::system_client(map, row.client); client.home != map.cluster.id)
    json.put("guestOf", location_id(client.home)).put_number("guestClient", client.client);
  json.key("tags").begin_object();
  if (volume != map.volumes.end()) {
    for (const auto& [name, value] : volume->second.tags) json.put(name, value);
  }
  json.end_object();
}

void put_detailed(Json& json, const map::Map& map, const map::Attachment& row) {
  json.begin_object();
  put_attachment(json, map, row);
  json.put("state", row.client == 0 ? "unserved" : attachment_state(map, row))
      .put("device", row.device)
      .put_number("generation", row.generation);
  const auto service = map.services.find(map.service_of(row.client));
  if (service != map.services.end() && map::protocol_of(service->second))
    json.put("target", map::target_text(row.client));
  if (map::is_exported(map, row.volume) && map::owner_of(map, row.volume) == row.client)
    json.put("export", exported_text(map, row.volume));
  json.end_object();
}

using Plan = map::ReassignBeside;

using Generations = std::map<std::pair<VolumeId, ClientId>, uint32_t>;

Generations being_detached(const map::Map& map, const Plan& asked) {
  Generations leaving;
  for (const auto& item : asked.volumes)
    for (auto at = map.attachments.lower_bound({item.volume, 0});
         at != map.attachments.end() && at->first.first == item.volume; ++at)
      if (at->second.leaves() &&
          (item.detach_all || std::ranges::count(item.detach, at->second.client) != 0))
        leaving[at->first] = at->second.generation;
  return leaving;
}

// Everything asked for has happened on the clients. It is asked at each change of the map.
bool settled(const map::Map& map, const Plan& asked) {
  for (const auto& item : asked.volumes) {
    for (const auto* list : {&item.read_write, &item.read_only}) {
      for (const ClientId client : *list) {
        const auto* row = map.attachment(item.volume, client);
        // Gone again: somebody else has detached it, waiting longer would not help.
        if (row != nullptr && row->state != map::AttachmentState::ready) return false;
      }
    }
  }
  return being_detached(map, asked).empty();
}

// The first that is not as asked, for people.
std::string unsettled_text(const map::Map& map, const Plan& asked) {
  for (const auto& item : asked.volumes) {
    for (auto at = map.attachments.lower_bound({item.volume, 0});
         at != map.attachments.end() && at->first.first == item.volume; ++at) {
      const map::Attachment& row = at->second;
      if (row.state == map::AttachmentState::ready) continue;
      const auto volume = map.volumes.find(item.volume);
      const bool up = is_up(map, row.client);
      return fmt::format(
          "volume '{}' is {} on client {}{}",
          volume == map.volumes.end() ? "" : shown_name(map, volume->second),
          row.state == map::AttachmentState::requested ? "not ready yet" : "not detached yet",
          row.client,
          up ? (row.state == map::AttachmentState::requested ? "" : ": is it in use there?")
             : ", whose sp-block does not run");
    }
  }
  return "not all attachments are as asked";
}

// Attaching a volume again takes back a detach that still waits for the device to be closed.
bool is_taken_back(const map::Map& map, const Generations& leaving) {
  return std::ranges::any_of(leaving, [&map](const auto& one) {
    const auto row = map.attachments.find(one.first);
    return row != map.attachments.end() && row->second.generation == one.second;
  });
}

bool gone_again(const map::Map& map, const Plan& asked) {
  for (const auto& item : asked.volumes) {
    for (const auto* list : {&item.read_write, &item.read_only}) {
      for (const ClientId client : *list) {
        if (map.attachment(item.volume, client) == nullptr) return true;
      }
    }
  }
  return false;
}

Reply attachments_list(Context& context) {
  Json json;
  json.begin_array();
  for (const auto& [key, row] : context.map().attachments) {
    if (!is_held_by(context.map(), context.caller(), row.volume) || row.device == map::mover_device)
      continue;
    json.begin_object();
    put_attachment(json, context.map(), row);
    json.end_object();
  }
  return json.end_array().take();
}

// An export without owner is listed too, with client 0: who asks what is in use has to see it.
Reply attachments_detailed(Context& context, SpAttachmentsList request) {
  const map::Map& map = context.map();
  const bool wants_all = request.filter == LenientFilter();
  ListedRows chosen;
  if (!wants_all) {
    SP_TRY(chosen, listed_rows(context, Listed::both, request.filter));
  }
  const auto is_wanted = [&](VolumeId volume) {
    return (wants_all || std::ranges::binary_search(chosen, volume, {}, &map::Volume::id)) &&
           is_held_by(map, context.caller(), volume);
  };
  Json json;
  json.begin_array();
  for (const auto& [key, row] : map.attachments)
    if (is_wanted(row.volume) && row.device != map::mover_device) put_detailed(json, map, row);
  const auto put_unserved = [&](VolumeId volume, bool read_only) {
    if (is_wanted(volume) && map::owner_of(map, volume) == 0 &&
        !map.remote_exports.contains(volume))
      put_detailed(json, map,
                   {volume, 0, read_only ? map::Rights::read_only : map::Rights::read_write});
  };
  for (const auto& [volume, row] : map.exports) put_unserved(volume, row.read_only);
  for (const auto& [volume, row] : map.shares) put_unserved(volume, false);
  for (const auto& [volume, mark] : map.export_marks)
    if (!map::is_in_transit(map, volume)) put_unserved(volume, map::is_snapshot(map, volume));
  return json.end_array().take();
}

Reply volumes_reassign(Context& context) {
  SP_CO_TRY(const ReassignPlan plan, read_reassign_call(context, VolumesReassign::call));
  SP_AWAIT_CHECK(reassign(context, plan.wish));
  co_return context.ok();
}

Reply volumes_reassign_wait(Context& context) {
  SP_CO_TRY(const ReassignPlan plan, read_reassign_call(context, VolumesReassignWait::call));
  SP_AWAIT_CHECK(reassign(context, plan.wish));
  if (plan.timeout == io::Duration::zero()) co_return context.ok();
  const Generations leaving = being_detached(context.map(), plan.wish);
  SP_AWAIT(const bool is_settled,
           context.wait([&] { return settled(context.map(), plan.wish); }, plan.timeout));
  const map::Map& map = context.map();
  if (!is_settled)
    co_return Error(Code::timed_out,
                    unsettled_text(map, plan.wish) + "; the request stays in force");
  SP_CO_CHECK(check_not_moved(context, plan.wish));
  if (has_moved_away(map, plan.wish))
    co_return Error(Code::timed_out,
                    "the volume has moved to another member meanwhile; the request stays in force");
  if (gone_again(map, plan.wish))
    co_return Error(Code::refused, "the volume was detached by another request meanwhile");
  if (is_taken_back(map, leaving))
    co_return Error(Code::refused, "another request has attached the volume again meanwhile");
  co_return context.ok();
}

// A Call reads only objects, and these requests may be lists. Routing still needs their members.
template <class Request>
Call reassign_row(Reply (*handler)(Context&)) {
  Call call(Request::call, handler);
  Schema describer(call.members);
  Request{}.fields(describer);
  return call;
}

}  // namespace

std::string_view attachment_state(const map::Map& map, const map::Attachment& row) {
  if (is_abandoned(map, row)) return "gone";
  switch (row.state) {
    case map::AttachmentState::requested: return "requested";
    case map::AttachmentState::ready: return "ready";
    case map::AttachmentState::offered:
    case map::AttachmentState::detaching: return "detaching";
  }
  SP_UNREACHABLE();
}

CallRows attachment_calls() {
  return {{{"GET", "AttachmentsList", "List the attachments.",
            needs(Role::viewer, Scope::tenants_and_hosts), lists_all_members},
           attachments_list},
          attachments_detailed,
          reassign_row<VolumesReassign>(volumes_reassign),
          reassign_row<VolumesReassignWait>(volumes_reassign_wait)};
}

}  // namespace sp::mgmt

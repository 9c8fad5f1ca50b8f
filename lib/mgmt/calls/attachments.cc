// Calls that list attachments, and that attach and detach volumes.
#include "mgmt/calls/attachments.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/in_use.h"
#include "mgmt/reassign.h"
#include "mgmt/scope.h"
#include "mgmt/target_views.h"
#include "mgmt/views.h"
#include "platform/base/client_id.h"

namespace sp::api {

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

// Drivers compare the whole text.
constexpr std::string_view no_such_client = "No such client registered";

std::vector<ClientId> clients(Fields& fields, const map::Map& map, std::string_view key) {
  const auto ids = fields.ids(key, 4095).value_or(std::vector<uint16_t>());
  for (const ClientId id : ids) {
    if (!map.nodes.contains(service_of_client(id).node) && !map.client_hosts.contains(id))
      fields.missing(fmt::format(
          "{}: client {} does not exist: clients have the numbers of their nodes", key, id));
  }
  return ids;
}

// One element of the list: "volume", or "snapshot", which nobody writes to. Errors name it.
Status read_item(const Value& item, Context& context, Plan& plan) {
  const map::Map& map = context.map();
  Fields fields(item);
  map::Reassignment reassignment;
  const bool snapshot = fields.has("snapshot");
  if (!snapshot) fields.require("volume");
  if (snapshot && fields.has("volume")) fields.fault("volume and snapshot exclude each other");
  if (snapshot && fields.has("rw"))
    fields.fault("rw: a snapshot is attached for reading only; make a volume of it to write");
  const auto name = fields.text(snapshot ? "snapshot" : "volume");
  const Value* detach = fields.find("detach");
  reassignment.detach_all =
      detach != nullptr && detach->text() != nullptr && *detach->text() == "all";
  if (!reassignment.detach_all) reassignment.detach = clients(fields, map, "detach");
  reassignment.read_write = clients(fields, map, "rw");
  reassignment.read_only = clients(fields, map, "ro");
  const bool force = fields.boolean("force").value_or(false);
  for (const char* only_between_clusters : {"allowRemoteExported", "mcMode", "onRemoteAttached"})
    fields.ignore(only_between_clusters);
  const auto is_guest = [&map](ClientId client) {
    return map::system_client(map, client).home != map.cluster.id;
  };
  const bool pulls = item["mcMode"].text_or_empty() != "export" &&
                     std::ranges::any_of(reassignment.read_write, is_guest);
  for (const ClientId client : reassignment.read_write) {
    const auto& others = reassignment.read_only;
    if (std::find(others.begin(), others.end(), client) != others.end())
      fields.fault(fmt::format("client {} is in both rw and ro", client));
  }
  // Refused here, as the clients are asked to detach before the whole of it is proposed.
  for (const ClientId client : reassignment.detach) {
    for (const auto* list : {&reassignment.read_write, &reassignment.read_only}) {
      if (std::find(list->begin(), list->end(), client) != list->end())
        fields.fault(fmt::format("client {} is named twice; name it once", client));
    }
  }
  if (const Status status = fields.finish(); !status.ok()) {
    const bool unknown = status.error().code() == Code::not_found && !context.careful();
    return unknown ? Error(Code::invalid, std::string(no_such_client)) : status;
  }
  auto volume = snapshot ? context.snapshot(*name) : context.volume(*name);
  if (!volume.ok()) return std::move(volume).error();
  reassignment.volume = (*volume)->id;
  if (pulls) plan.pulled.insert(reassignment.volume);
  if (force) plan.forced.insert(reassignment.volume);
  plan.volumes.push_back(std::move(reassignment));
  return {};
}

std::string named_in(const Value& item) {
  return item[item["snapshot"].is_null() ? "volume" : "snapshot"].text_or_empty();
}

Result<Plan> read_plan(const Value& list, Context& context) {
  if (list.array() == nullptr || list.array()->empty())
    return Error(Code::invalid, "the request must be a list of objects, one a volume");
  if (list.array()->size() > limits::attachments_per_client_max)
    return Error(Code::invalid,
                 fmt::format("{} volumes in one request: at most {}", list.array()->size(),
                             limits::attachments_per_client_max));
  Plan plan;
  for (size_t i = 0; i < list.array()->size(); ++i) {
    Status status = read_item((*list.array())[i], context, plan);
    if (status.ok()) continue;
    if (status.error().message() == no_such_client) return std::move(status).error();
    return Error(status.error())
        .with(fmt::format("element {} ({})", i, named_in((*list.array())[i]).substr(0, 200)));
  }
  std::vector<VolumeId> volumes;
  for (const auto& reassignment : plan.volumes) volumes.push_back(reassignment.volume);
  std::sort(volumes.begin(), volumes.end());
  if (std::adjacent_find(volumes.begin(), volumes.end()) != volumes.end())
    return Error(Code::invalid, "a volume is named twice in one request");
  return plan;
}

// Of VolumesReassignWait, whose list may be in an object with a timeout.
Result<Plan> read_waiting_plan(Context& context, io::Duration& timeout) {
  if (context.json().array() != nullptr) return read_plan(context.json(), context);
  Fields fields(context.json());
  fields.require("reassign");
  if (const auto seconds = fields.number("attachTimeout", 0, 1u << 30))
    timeout = std::chrono::seconds(*seconds);
  const Value* const list = fields.find("reassign");
  SP_CHECK(fields.finish());
  return read_plan(*list, context);
}

// Everything asked for has happened on the clients.
bool settled(const map::Map& map, const Plan& asked) {
  for (const auto& item : asked.volumes) {
    for (const auto* list : {&item.read_write, &item.read_only}) {
      for (const ClientId client : *list) {
        const auto* row = map.attachment(item.volume, client);
        // Gone again: somebody else has detached it, waiting longer would not help.
        if (row != nullptr && row->state != map::AttachmentState::ready) return false;
      }
    }
    for (const auto& [key, row] : map.attachments) {
      const bool ours = item.detach_all || std::find(item.detach.begin(), item.detach.end(),
                                                     row.client) != item.detach.end();
      if (key.first == item.volume && ours && row.leaves()) return false;
    }
  }
  return true;
}

// The first that is not as asked, for people.
std::string unsettled_text(const map::Map& map, const Plan& asked) {
  for (const auto& item : asked.volumes) {
    for (const auto& [key, row] : map.attachments) {
      if (key.first != item.volume || row.state == map::AttachmentState::ready) continue;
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

}  // namespace

bool refuse_reassign_call(Context& context, const Call& call) {
  io::Duration timeout{};
  const auto plan = call.path.ends_with("Wait") ? read_waiting_plan(context, timeout)
                                                : read_plan(context.json(), context);
  if (!plan.ok()) context.fail(plan.error());
  return !plan.ok() || refuse_wish(context, *plan);
}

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

namespace {

void attachments_list(const ContextPtr& context) {
  Json json;
  json.begin_array();
  for (const auto& [key, row] : context->map().attachments) {
    if (!is_held_by(context->map(), context->caller(), row.volume) ||
        row.device == map::mover_device)
      continue;
    json.begin_object();
    put_attachment(json, context->map(), row);
    json.end_object();
  }
  json.end_array();
  context->reply(json.take());
}

// An export without owner is listed too, with client 0: who asks what is in use has to see it.
void attachments_detailed(const ContextPtr& context) {
  const map::Map& map = context->map();
  Json json;
  json.begin_array();
  for (const auto& [key, row] : map.attachments)
    if (is_held_by(map, context->caller(), row.volume) && row.device != map::mover_device)
      put_detailed(json, map, row);
  const auto put_unserved = [&](VolumeId volume, bool read_only) {
    if (map::owner_of(map, volume) == 0 && !map.remote_exports.contains(volume) &&
        is_held_by(map, context->caller(), volume))
      put_detailed(json, map,
                   {volume, 0, read_only ? map::Rights::read_only : map::Rights::read_write});
  };
  for (const auto& [volume, row] : map.exports) put_unserved(volume, row.read_only);
  for (const auto& [volume, row] : map.shares) put_unserved(volume, false);
  for (const auto& [volume, mark] : map.export_marks)
    if (!map::is_in_transit(map, volume)) put_unserved(volume, map::is_snapshot(map, volume));
  json.end_array();
  context->reply(json.take());
}

void volumes_reassign(const ContextPtr& context) {
  auto plan = read_plan(context->json(), *context);
  if (!plan.ok()) return context->fail(plan.error());
  reassign(context, *plan, [context] { context->reply_ok(); });
}

void volumes_reassign_wait(const ContextPtr& context) {
  io::Duration timeout = limits::api_wait_max;
  auto plan = read_waiting_plan(*context, timeout);
  if (!plan.ok()) return context->fail(plan.error());
  const auto asked = std::make_shared<const Plan>(std::move(plan).value());
  reassign(context, *asked, [context, asked, timeout] {
    if (timeout == io::Duration::zero()) return context->reply_ok();
    // The Context outlives the wait, so the map that `over` looks at is there.
    Context* raw = context.get();
    context->wait([raw, asked] { return settled(raw->map(), *asked); }, timeout,
                  [raw, asked, leaving = being_detached(raw->map(), *asked)](bool over) {
                    if (!over)
                      return raw->fail(names::timeout, unsettled_text(raw->map(), *asked) +
                                                           "; the request stays in force");
                    if (refuse_moved(*raw, *asked)) return;
                    if (has_moved_away(raw->map(), *asked))
                      return raw->fail(names::timeout,
                                       "the volume has moved to another member meanwhile; the "
                                       "request stays in force");
                    if (gone_again(raw->map(), *asked))
                      return raw->fail(names::refused,
                                       "the volume was detached by another request meanwhile");
                    if (is_taken_back(raw->map(), leaving))
                      return raw->fail(names::refused,
                                       "another request has attached the volume again meanwhile");
                    raw->reply_ok();
                  });
  });
}

}  // namespace

CallRows attachment_calls() {
  static constexpr Call rows[] = {
      {"GET", "AttachmentsList", attachments_list, "List the attachments.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"GET", "SpAttachmentsList", attachments_detailed,
       "List the attachments with their state, device, generation, target service and export.",
       needs(Role::viewer, Scope::tenants_and_hosts)},
      {"POST", "VolumesReassign", volumes_reassign, "Attach and detach volumes and snapshots.",
       needs(Role::volumes, Scope::tenants_and_hosts)},
      {"POST", "VolumesReassignWait", volumes_reassign_wait,
       "Like VolumesReassign, and wait for the clients.",
       needs(Role::volumes, Scope::tenants_and_hosts)},
  };
  return rows;
}

}  // namespace sp::api

#include "mgmt/requests/reassign.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/attachments.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "cluster/map/volume_guards.h"
#include "mgmt/requests/in_use.h"
#include "mgmt/requests/permits.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

constexpr auto offer_answered_within = std::chrono::seconds(20);

using Attachments = std::vector<map::Attachment>;

// Other rights are another device.
bool loses_device(const map::Reassignment& change, const map::Attachment& row) {
  const auto in = [&](const std::vector<ClientId>& list) {
    return std::find(list.begin(), list.end(), row.client) != list.end();
  };
  if (in(change.read_write)) return row.rights != map::Rights::read_write;
  if (in(change.read_only)) return row.rights != map::Rights::read_only;
  return (change.detach_all && row.device != map::mover_device) || in(change.detach);
}

Attachments to_be_offered(const map::Map& map, const map::ReassignBeside& wish) {
  Attachments rows;
  for (const map::Reassignment& change : wish.volumes) {
    if (wish.forced.contains(change.volume)) continue;
    for (auto at = map.attachments.lower_bound({change.volume, 0});
         at != map.attachments.end() && at->first.first == change.volume; ++at) {
      if (loses_device(change, at->second) && is_up(map, at->second.client))
        rows.push_back(at->second);
    }
  }
  return rows;
}

// What has become of it; null: it is gone.
const map::Attachment* still_there(const map::Map& map, const map::Attachment& offered) {
  const map::Attachment* const row = map.attachment(offered.volume, offered.client);
  return row != nullptr && row->generation == offered.generation ? row : nullptr;
}

bool all_have_answered(const map::Map& map, const Attachments& offered) {
  return std::none_of(offered.begin(), offered.end(), [&](const map::Attachment& one) {
    const map::Attachment* const row = still_there(map, one);
    return row != nullptr && row->state == map::AttachmentState::offered && is_up(map, row->client);
  });
}

// Drivers look for "is open at".
Status check_none_declined(const map::Map& map, const Attachments& offered) {
  for (const map::Attachment& one : offered) {
    const map::Attachment* const row = still_there(map, one);
    if (row == nullptr || row->leaves()) continue;
    const std::string text = fmt::format(
        "'{}' is open at client {}{}{}, and stays attached: close it there, or use force",
        shown_name(map, map.volumes.at(row->volume)), row->client,
        row->device.empty() ? "" : ", as ", row->device);
    return error_named(names::in_use, text);
  }
  return {};
}

Task<Status> offer_detach(Context& context, Attachments offered) {
  SP_CO_CHECK(context.check_may_wait());
  map::OfferDetach offer;
  for (const map::Attachment& row : offered)
    offer.volumes.push_back({.volume = row.volume, .detach = {row.client}});
  SP_AWAIT_CHECK(context.propose(offer));
  const auto is_answered = [&] { return all_have_answered(context.map(), offered); };
  SP_AWAIT_CHECK(context.wait(is_answered, offer_answered_within));
  co_return check_none_declined(context.map(), offered);
}

void check_item_clients(const map::Map& map, const ReassignItem& item, Fields& faults) {
  const auto check_exist = [&](std::string_view key, const std::vector<ClientId>& clients) {
    for (const ClientId id : clients)
      if (!map.nodes.contains(service_of_client(id).node) && !map.client_hosts.contains(id))
        faults.missing(fmt::format(
            "{}: client {} does not exist: clients have the numbers of their nodes", key, id));
  };
  check_exist("detach", item.detach);
  check_exist("rw", item.rw);
  check_exist("ro", item.ro);
  for (const ClientId client : item.rw)
    if (std::ranges::count(item.ro, client) != 0)
      faults.fault(fmt::format("client {} is in both rw and ro", client));
  // Refused here, as the clients are asked to detach before the whole of it is proposed.
  for (const ClientId client : item.detach)
    for (const auto* list : {&item.rw, &item.ro})
      if (std::ranges::count(*list, client) != 0)
        faults.fault(fmt::format("client {} is named twice; name it once", client));
}

Status add_reassign_item(Context& context, const Value& element, map::ReassignBeside& wish) {
  const map::Map& map = context.map();
  Fields faults(element);
  const auto item = read_deferred<ReassignItem>(faults);
  check_item_clients(map, item, faults);
  if (const Status status = faults.finish(); !status.ok())
    return status.error().code() == Code::not_found && !context.careful() ? no_such_client()
                                                                          : status;
  SP_TRY(const map::Volume* const volume,
         item.snapshot ? context.snapshot(*item.snapshot) : context.volume(item.volume));
  const auto is_guest = [&map](ClientId client) {
    return map::system_client(map, client).home != map.cluster.id;
  };
  const std::string* const mode = item.mc_mode.received.text();
  if ((mode == nullptr || *mode != "export") && std::ranges::any_of(item.rw, is_guest))
    wish.pulled.insert(volume->id);
  if (item.force) wish.forced.insert(volume->id);
  wish.volumes.push_back({.volume = volume->id,
                          .read_write = item.rw,
                          .read_only = item.ro,
                          .detach = item.detach,
                          .detach_all = item.detach_all});
  return {};
}

Result<ReassignPlan> read_reassign_items(Context& context, const Value::Array& list) {
  if (list.empty())
    return Error(Code::invalid, "the request must be a list of objects, one a volume");
  if (list.size() > limits::attachments_per_client_max)
    return Error(Code::invalid, fmt::format("{} volumes in one request: at most {}", list.size(),
                                            limits::attachments_per_client_max));
  ReassignPlan plan;
  for (size_t i = 0; i < list.size(); ++i) {
    Status status = add_reassign_item(context, list[i], plan.wish);
    if (status.ok()) continue;
    if (status.error().reason() == Reason::unknown_client) return status.error();
    const Value& name = list[i][list[i]["snapshot"].is_null() ? "volume" : "snapshot"];
    return std::move(status).error().with(
        fmt::format("element {} ({})", i, name.text_or_empty().substr(0, 200)));
  }
  std::set<VolumeId> named;
  for (const map::Reassignment& change : plan.wish.volumes)
    if (!named.insert(change.volume).second)
      return Error(Code::invalid, "a volume is named twice in one request");
  return plan;
}

}  // namespace

Error no_such_client() {
  return Error(Code::invalid, "No such client registered").because(Reason::unknown_client);
}

Result<ReassignPlan> read_reassign_call(Context& context, const CallInfo& call) {
  if (context.json().array() != nullptr || !call.has(waits_for_clients))
    return read_reassign_items(context, context.json().elements());
  Fields faults(context.json());
  const auto request = read_deferred<VolumesReassignWait>(faults);
  SP_CHECK(faults.finish());
  SP_TRY(ReassignPlan plan, read_reassign_items(context, request.reassign.received.elements()));
  if (request.timeout_s) plan.timeout = std::chrono::seconds(*request.timeout_s);
  return plan;
}

Status check_reassign_call(Context& context, const CallInfo& call) {
  SP_TRY(const ReassignPlan plan, read_reassign_call(context, call));
  return check_wish(context, plan.wish);
}

bool has_moved_away(const map::Map& map, const map::ReassignBeside& wish) {
  return std::ranges::any_of(wish.volumes, [&](const map::Reassignment& item) {
    return map::is_in_transit(map, item.volume);
  });
}

Status check_not_moved(Context& context, const map::ReassignBeside& wish) {
  if (context.careful() || context.caller().asker == 0) return {};
  // The end of a move frees the row. Only a new search can tell that from a deletion.
  const map::Map& map = context.map();
  const auto is_gone = [&map](const map::Reassignment& item) {
    return !map.system_members.empty() && !map.volumes.contains(item.volume);
  };
  if (!has_moved_away(map, wish) && std::ranges::none_of(wish.volumes, is_gone)) return {};
  return Error(Code::transient, "the volume has left this member meanwhile: repeat the request");
}

Status check_wish(Context& context, const map::ReassignBeside& wish) {
  SP_CHECK(check_reassignment(context, wish));
  // The state refuses these too, but not by the name that drivers know.
  for (const map::Reassignment& change : wish.volumes) {
    const bool takes =
        !change.read_write.empty() || change.detach_all ||
        std::ranges::count(change.detach, owner_of(context.map(), change.volume)) > 0;
    if (takes) SP_CHECK(check_not_exported(context, change.volume));
    const auto volume = context.map().volumes.find(change.volume);
    if (!change.read_write.empty() && volume != context.map().volumes.end())
      SP_CHECK(map::check_not_being_received(volume->second));
  }
  if (!context.careful() || wish.forced.empty() || wish.forced.size() == wish.volumes.size())
    return {};
  return Error(Code::invalid,
               "force must be the same for all volumes of one request: make two requests");
}

Task<Status> reassign(Context& context, map::ReassignBeside wish) {
  SP_CO_CHECK(check_wish(context, wish));
  map::Command command = wish;
  Attachments offered;
  if (context.careful())
    command = map::Reassign{wish.volumes, !wish.forced.empty()};
  else
    offered = to_be_offered(context.map(), wish);
  if (!offered.empty()) SP_AWAIT_CHECK(offer_detach(context, offered));
  SP_AWAIT(const Context::Proposed proposed, context.try_propose(std::move(command)));
  if (!proposed.refusal) SP_AWAIT_RETURN(context.confirm(proposed.index));
  // The offer changes nothing that a repeated request would change twice.
  const Code code = proposed.refusal->code();
  if (!offered.empty() && (code == Code::transient || code == Code::not_found))
    SP_CO_CHECK(check_not_moved(context, wish));
  co_return context.explain(*proposed.refusal);
}

}  // namespace sp::mgmt

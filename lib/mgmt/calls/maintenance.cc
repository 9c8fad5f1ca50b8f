// Calls about nodes and rooms that are to be stopped for a while: whether they may be, and for how
// long nobody is to miss them.
#include <fmt/format.h>

#include "api/calls/nodes.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/rooms.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/stop_text.h"

namespace sp::mgmt {

namespace {

void put_texts(Json& json, std::string_view name, const std::vector<std::string>& texts) {
  json.key(name).begin_array();
  for (const std::string& text : texts) json.text(text);
  json.end_array();
}

// Without reports, the map alone decides.
StopTexts judge_stop(const map::Map& map, const Result<Reports>& reports,
                     const map::StopCheck& check) {
  StopTexts texts = stop_texts(map, check);
  for (const NodeId id : check.nodes)
    if (std::string problem = reports.ok() ? start_problem_text(*reports, map.nodes.at(id)) : "";
        !problem.empty())
      texts.reasons.push_back(std::move(problem));
  return texts;
}

Status check_may_stop(const map::Map& map, const Result<Reports>& reports,
                      const map::StopCheck& check) {
  const StopTexts texts = judge_stop(map, reports, check);
  if (texts.reasons.empty()) return {};
  return Error(Code::refused, fmt::format("{} may not be stopped now\n{}", stopped_text(check),
                                          fmt::join(texts.reasons, "\n")));
}

Status check_is_room(const map::Map& map, const std::string& room) {
  if (!room.empty() && map::nodes_in(map, room) != 0) return {};
  return Error(
      Code::not_found,
      fmt::format("no node is in room '{}'; 'sp-node list' shows the rooms", room.substr(0, 128)));
}

// Into an open object.
void put_stop_check(Json& json, const map::Map& map, const Result<Reports>& reports,
                    const map::StopCheck& check) {
  const StopTexts texts = judge_stop(map, reports, check);
  json.put_boolean("mayStop", texts.reasons.empty());
  put_texts(json, "reasons", texts.reasons);
  put_texts(json, "notes", texts.notes);
  json.key("templates").begin_array();
  for (const auto& hanging : check.hanging) {
    json.begin_object().put("name", hanging.template_name);
    json.put_number("sets", hanging.sets.size()).put_number("recovering", hanging.recovering);
    put_texts(json, "volumes", volumes_on(map, hanging.sets));
    json.end_object();
  }
  json.end_array().key("attached").begin_array();
  for (const VolumeId volume : check.attached)
    if (const auto row = map::exported_volume(map, volume)) json.text(shown_name(map, *row));
  json.end_array();
}

Reply node_check_stop(Context& context) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  const map::Map& map = context.map();
  SP_CO_TRY(const map::Node* node, node_named(map, context.argument(0)));
  Json json;
  json.begin_object().put_number("nodeId", node->id).put("name", node->name);
  put_stop_check(json, map, reports, map::check_stop(map, node->id, context.time_ms()));
  co_return json.end_object().take();
}

Reply room_check_stop(Context& context) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  const map::Map& map = context.map();
  SP_CO_CHECK(check_is_room(map, context.argument(0)));
  const map::StopCheck check = map::check_room_stop(map, context.argument(0), context.time_ms());
  Json json;
  json.begin_object().put("room", check.room).put_numbers("nodes", check.nodes);
  put_stop_check(json, map, reports, check);
  co_return json.end_object().take();
}

Reply maintenance_list(Context& context) {
  const int64_t now_ms = context.time_ms();
  Json json;
  json.begin_object().key("nodes").begin_array();
  for (const auto& [id, row] : context.map().maintenance) {
    const bool runs = map::is_in_maintenance(row, now_ms);
    json.begin_object().put_number("nodeId", id).put("description", row.description);
    json.put_number("started", static_cast<uint64_t>(row.begun_ms / 1000));
    json.put_number("duration", static_cast<uint64_t>((row.until_ms - row.begun_ms) / 1000));
    json.put_boolean("overrun", !runs);
    if (runs) json.put_number("remaining", static_cast<uint64_t>((row.until_ms - now_ms) / 1000));
    json.end_object();
  }
  json.end_array().end_object();
  return json.take();
}

Reply maintenance_set(Context& context, MaintenanceSet request) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  SP_AWAIT_DONE(context.take_turn());
  const map::Map& map = context.map();
  const NodeId id = request.node;
  if (!map.nodes.contains(id))
    co_return Error(Code::not_found, fmt::format("node '{}' does not belong to the cluster", id));
  const int64_t now_ms = context.time_ms();
  const map::StopLimits limits{request.copies_min.value_or(0), request.copies_away_max.value_or(1),
                               request.voters_spare.value_or(0)};
  if (!request.force)
    SP_CO_CHECK(check_may_stop(map, reports, map::check_stop(map, id, now_ms, limits)));
  const map::Maintenance row{id, request.description, now_ms, now_ms + request.duration_s * 1000};
  const uint32_t nodes_max = request.force ? 0 : request.nodes_max.value_or(1);
  SP_AWAIT_RETURN(context.commit(map::BeginMaintenance{row, nodes_max}));
}

Reply maintenance_complete(Context& context, MaintenanceComplete request) {
  return context.commit(map::EndMaintenance{request.node});
}

// From the first of its commands on, no node of the other room can begin a maintenance.
Reply room_maintenance_set(Context& context, SpRoomMaintenanceSet request, Fields& faults) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_CHECK(check_is_room(context.map(), request.room));
  SP_CO_CHECK(faults.finish());
  const int64_t now_ms = context.time_ms();
  const map::StopCheck check = map::check_room_stop(context.map(), request.room, now_ms);
  if (!request.force) SP_CO_CHECK(check_may_stop(context.map(), reports, check));
  if (!request.force && !check.in_maintenance.empty())
    co_return Error(Code::refused,
                    fmt::format("room {} has to wait: in maintenance already: {}; 'sp-node "
                                "maintenance NODE --end' ends that",
                                request.room, some_numbers(check.in_maintenance)));
  map::BeginMaintenance begin{{0, request.description, now_ms, now_ms + request.duration_s * 1000},
                              request.force ? 0 : static_cast<uint32_t>(check.nodes.size())};
  for (const NodeId id : check.nodes) {
    begin.row.node = id;
    SP_AWAIT_CHECK(context.propose(begin));
  }
  co_return context.ok();
}

Reply room_maintenance_complete(Context& context, SpRoomMaintenanceComplete request,
                                Fields& faults) {
  SP_CO_CHECK(check_is_room(context.map(), request.room));
  SP_CO_CHECK(faults.finish());
  std::vector<NodeId> nodes;
  for (const auto& [id, row] : context.map().maintenance)
    if (map::room_of_node(context.map(), id) == request.room) nodes.push_back(id);
  if (nodes.empty())
    co_return Error(Code::not_found, fmt::format("room {} is not in maintenance", request.room));
  for (const NodeId id : nodes) SP_AWAIT_CHECK(context.propose(map::EndMaintenance{id}));
  co_return context.ok();
}

}  // namespace

CallRows maintenance_calls() {
  return {
      {{"GET", "SpNodeCheckStop/{node}",
        "Report whether it is safe to stop a node, and what depends on the node.",
        needs(Role::viewer)},
       node_check_stop},
      {{"GET", "MaintenanceList", "List the nodes that are in maintenance.", needs(Role::viewer)},
       maintenance_list},
      maintenance_set,
      maintenance_complete,
      {{"GET", "SpRoomCheckStop/{room}",
        "Report whether it is safe to stop all nodes of a room, and what depends on them.",
        needs(Role::viewer)},
       room_check_stop},
      room_maintenance_set,
      room_maintenance_complete};
}

}  // namespace sp::mgmt

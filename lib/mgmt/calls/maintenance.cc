// Calls about nodes that are to be stopped for a while: whether they may be, and for how long
// nobody is to miss them.
#include <fmt/format.h>

#include "api/fields.h"
#include "cluster/map/remote_export_rules.h"
#include "mgmt/calls.h"
#include "mgmt/calls/nodes.h"
#include "mgmt/stop_text.h"

namespace sp::api {

namespace {

constexpr uint64_t longest_s = 30 * 24 * 3600;
constexpr size_t description_bytes_max = 200;

void put_texts(Json& json, std::string_view name, const std::vector<std::string>& texts) {
  json.key(name).begin_array();
  for (const std::string& text : texts) json.text(text);
  json.end_array();
}

void node_check_stop(const ContextPtr& context) {
  const map::Node* const node = node_named(*context, context->argument(0));
  if (node == nullptr) return;
  const map::Map& map = context->map();
  const map::StopCheck check = map::check_stop(map, node->id, context->time_ms());
  const StopTexts texts = stop_texts(map, *node, check);
  Json json;
  json.begin_object().put_number("nodeId", node->id).put("name", node->name);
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
  json.end_array().end_object();
  context->reply(json.take());
}

void maintenance_list(const ContextPtr& context) {
  const int64_t now_ms = context->time_ms();
  Json json;
  json.begin_object().key("nodes").begin_array();
  for (const auto& [id, row] : context->map().maintenance) {
    const bool runs = map::is_in_maintenance(row, now_ms);
    json.begin_object().put_number("nodeId", id).put("description", row.description);
    json.put_number("started", static_cast<uint64_t>(row.begun_ms / 1000));
    json.put_number("duration", static_cast<uint64_t>((row.until_ms - row.begun_ms) / 1000));
    json.put_boolean("overrun", !runs);
    if (runs) json.put_number("remaining", static_cast<uint64_t>((row.until_ms - now_ms) / 1000));
    json.end_object();
  }
  json.end_array().end_object();
  context->reply(json.take());
}

// With "force" nothing is looked at.
void maintenance_set(const ContextPtr& context) {
  Fields fields(context->json());
  for (const char* key : {"nodeId", "duration"}) fields.require(key);
  const auto id = static_cast<NodeId>(fields.number("nodeId", 1, limits::nodes_max).value_or(0));
  const uint64_t duration_s = fields.number("duration", 1, longest_s).value_or(0);
  const bool force = fields.boolean("force").value_or(false);
  map::StopLimits limits;
  limits.copies_min =
      static_cast<uint32_t>(fields.number("minOkReplicas", 0, limits::copies_max).value_or(0));
  limits.copies_away_max = static_cast<uint32_t>(
      fields.number("maxReplicationDecrease", 0, limits::copies_max).value_or(1));
  limits.voters_spare =
      static_cast<uint32_t>(fields.number("votingSafetyMargin", 0, limits::nodes_max).value_or(0));
  map::BeginMaintenance begin;
  begin.nodes_max = static_cast<uint32_t>(
      fields.number("maxNodesInMaintenance", 1, limits::nodes_max).value_or(1));
  begin.row.node = id;
  begin.row.description = fields.text("description").value_or("");
  if (begin.row.description.size() > description_bytes_max)
    fields.fault(fmt::format("description: at most {} bytes", description_bytes_max));
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  if (force) begin.nodes_max = 0;
  context->in_turn([context, begin, limits, force, duration_s]() mutable {
    const auto found = context->map().nodes.find(begin.row.node);
    if (found == context->map().nodes.end())
      return context->fail(names::does_not_exist,
                           fmt::format("node '{}' does not belong to the cluster", begin.row.node));
    const map::Node* const node = &found->second;
    begin.row.begun_ms = context->time_ms();
    begin.row.until_ms = begin.row.begun_ms + static_cast<int64_t>(duration_s) * 1000;
    const map::StopCheck check =
        map::check_stop(context->map(), node->id, begin.row.begun_ms, limits);
    const StopTexts texts = stop_texts(context->map(), *node, check);
    if (!force && !texts.reasons.empty()) {
      std::string text = fmt::format("node {} may not be stopped now", node->id);
      for (const std::string& reason : texts.reasons) text += "\n" + reason;
      return context->fail(names::refused, text);
    }
    context->command(begin, [context](uint64_t) { context->reply_ok(); });
  });
}

void maintenance_complete(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("nodeId");
  const auto id = static_cast<NodeId>(fields.number("nodeId", 1, limits::nodes_max).value_or(0));
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  context->command(map::EndMaintenance{id}, [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows maintenance_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpNodeCheckStop/{node}", node_check_stop,
       "Report whether it is safe to stop a node, and what depends on the node.",
       needs(Role::viewer)},
      {"GET", "MaintenanceList", maintenance_list, "List the nodes that are in maintenance.",
       needs(Role::viewer)},
      {"POST", "MaintenanceSet", maintenance_set, "Put a node into maintenance.",
       needs(Role::operator_)},
      {"POST", "MaintenanceComplete", maintenance_complete, "End the maintenance of a node.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api

#include "tools/admin/planned_verbs.h"

#include <fmt/format.h>

#include <cstdio>

#include "api/calls/nodes.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

int check_stop(Remote& remote, const PlannedValues& v) {
  const auto found = remote.get(v.room.empty() ? "SpNodeCheckStop/" + api::path_part(v.node)
                                               : "SpRoomCheckStop/" + api::path_part(v.room));
  if (!found.ok()) return remote.failed(found.error());
  const api::Value& data = *found;
  const bool may = data["mayStop"].boolean_or_false();
  if (remote.output.format == Format::json) {
    fmt::print("{}\n", api::to_json(data));
    return may ? exit_done : exit_transient;
  }
  fmt::print("{} {}\n",
             v.room.empty() ? "node " + data["nodeId"].text_or_empty() : "room " + v.room,
             may ? "may be stopped now" : "may not be stopped yet");
  for (const auto& reason : data["reasons"].elements())
    fmt::print("  {}\n", reason.text_or_empty());
  for (const auto& note : data["notes"].elements()) fmt::print("note: {}\n", note.text_or_empty());
  return may ? exit_done : exit_transient;
}

// The number of the node, which may be given by name.
Result<NodeId> number_of(Remote& remote, const std::string& node) {
  const auto nodes = remote.get("SpNodesList");
  if (!nodes.ok()) return nodes.error();
  for (const auto& [id, row] : nodes->members())
    if ((id == node || row["name"].text_or_empty() == node) &&
        row["status"].text_or_empty() != "removed")
      return static_cast<NodeId>(row["id"].integer_or_zero());
  return Error(Code::not_found, "node '" + node + "' does not belong to the cluster");
}

int64_t seconds_of(const PlannedValues& v) {
  return std::chrono::ceil<std::chrono::seconds>(v.time).count();
}

int maintain_room(Remote& remote, const PlannedValues& v) {
  if (v.end)
    return remote.change(api::SpRoomMaintenanceComplete{v.room},
                         fmt::format("maintenance of room {} is over", v.room));
  return remote.change(api::SpRoomMaintenanceSet{v.room, seconds_of(v), v.force, v.description},
                       fmt::format("room {} is in maintenance", v.room));
}

int maintain(Remote& remote, const PlannedValues& v) {
  if (!v.room.empty()) return maintain_room(remote, v);
  const auto id = number_of(remote, v.node);
  if (!id.ok()) return remote.failed(id.error());
  if (v.end)
    return remote.change(api::MaintenanceComplete{*id},
                         fmt::format("maintenance of node {} is over", *id));
  return remote.change(
      api::MaintenanceSet{
          .node = *id, .duration_s = seconds_of(v), .force = v.force, .description = v.description},
      fmt::format("node {} is in maintenance", *id));
}

Options& add_node_or_room(Options& verb, PlannedValues& v) {
  return verb.optional_argument("NODE", v.node, "Number or name of the node.")
      .text("--room", "NAME", v.room, "All nodes of this room, instead of one node.")
      .check([&v]() -> Status {
        if (v.node.empty() != v.room.empty()) return {};
        return Error(Code::invalid, "give either NODE or --room");
      });
}

}  // namespace

void add_planned_verbs(Options& options, Remote& remote, PlannedValues& v) {
  auto& checking = options.verb(
      "check-stop", "Check whether a node can be stopped safely now. If not, print the reasons.");
  add_node_or_room(checking, v);
  checking.run([&remote, &v] { return check_stop(remote, v); });
  auto& working = options.verb("maintenance", "Start or end the planned maintenance of a node.");
  add_node_or_room(working, v)
      .duration("--for", v.time, "Start a maintenance that lasts at most this time, such as 2h.")
      .text("--description", "TEXT", v.description,
            "Reason for the maintenance, shown to other administrators.")
      .flag("--end", v.end, "End the maintenance.")
      .flag("--force", v.force, "Start the maintenance even if volumes or the quorum are at risk.");
  working.check([&v]() -> Status {
    if (v.end == (v.time.count() > 0))
      return Error(Code::invalid, "give --for with a time, or --end when it is over");
    return {};
  });
  remote.changing(working).run([&remote, &v] { return maintain(remote, v); });
}

}  // namespace sp::cli

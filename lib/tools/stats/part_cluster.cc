#include <algorithm>

#include "backup/volumecare/estate.h"
#include "tools/cli/tenant_tag.h"
#include "tools/stats/parts.h"

namespace sp::stats {

namespace {

using FaultSets = std::map<std::string, std::string>;  // by node

FaultSets add_nodes(Samples& out, const Labels& labels, const api::Value& nodes) {
  FaultSets fault_sets;
  for (const api::Value& node : nodes.elements()) {
    const std::string id = node["id"].text_or_empty(), given = node["faultSet"].text_or_empty();
    fault_sets[id] = given.empty() ? "node-" + id : given;
    const Labels own = labels.with("node", id);
    out.add(Metric::cluster_node_up,
            own.with("name", node["name"].text_or_empty()).with("fault_set", fault_sets[id]),
            node["up"].boolean_or_false());
    if (const std::string room = node["room"].text_or_empty(); !room.empty())
      out.add(Metric::cluster_node_room, own.with("room", room), 1);
    out.add(Metric::cluster_node_voting, own, node["voting"].boolean_or_false());
    out.add(Metric::cluster_node_maintenance, own, node["maintenance"].boolean_or_false());
    out.add(Metric::cluster_links_down, own, node["linksDown"].integer_or_zero());
    if (const int64_t* const ms = node["clockAheadMs"].integer())
      out.add(Metric::cluster_node_clock_ahead_seconds, own, static_cast<double>(*ms) / 1e3);
  }
  return fault_sets;
}

void add_members(Samples& out, const Labels& labels, const api::Value& figures) {
  FaultSets fault_sets = add_nodes(out, labels, figures["nodes"]);
  for (const api::Value& host : figures["hosts"].elements()) {
    Labels own = labels.with("node", host["id"].text_or_empty());
    for (const char* name : {"name", "address", "key"})
      own = own.with(name, host[name].text_or_empty());
    out.add(Metric::cluster_host_up, own, host["up"].boolean_or_false());
  }
  const auto place_of = [&](const api::Value& row) {
    const std::string node = row["node"].text_or_empty();
    return labels.with("node", node).with("fault_set", fault_sets[node]);
  };
  for (const api::Value& service : figures["services"].elements())
    out.add(Metric::cluster_service_up,
            place_of(service)
                .with("service", service["name"].text_or_empty())
                .with("kind", service["kind"].text_or_empty()),
            service["up"].boolean_or_false());
  for (const api::Value& disk : figures["disks"].elements()) {
    const std::string id = disk["id"].text_or_empty();
    const Labels own = place_of(disk).with("disk", id);
    out.add(Metric::cluster_disk_up, own, disk["up"].boolean_or_false());
    out.add(Metric::cluster_disk_retired, own, disk["retired"].boolean_or_false());
    for (const api::Value& group : disk["groups"].elements())
      out.add(Metric::cluster_disk_group,
              labels.with("disk", id).with("group", group.text_or_empty()), 1);
  }
}

void add_networks(Samples& out, const Labels& labels, const api::Value& status) {
  const auto labels_of = [&labels](const api::Value& row, const char* first, const char* second) {
    return labels.with(first, row[first].text_or_empty())
        .with(second, row[second].text_or_empty())
        .with("state", row["state"].text_or_empty());
  };
  for (const api::Value& row : status["networkPeers"].elements())
    out.add(Metric::cluster_network_peers, labels_of(row, "node", "network"),
            row["count"].integer_or_zero());
  for (const api::Value& row : status["networks"]["faults"].elements())
    out.add(Metric::cluster_network_fault, labels_of(row, "network", "place"), 1);
}

void add_tasks(Samples& out, const Labels& labels, const api::Value& tasks) {
  std::map<std::string, uint64_t> counts{{"columns", 0}, {"move", 0}, {"recovery", 0}};
  int64_t left = 0, moved = 0;
  for (const api::Value& task : tasks.elements()) {
    ++counts[task["kind"].text_or_empty()];
    left += std::max<int64_t>(
        task["objectsAll"].integer_or_zero() - task["objectsCompleted"].integer_or_zero(), 0);
    moved += task["bytesMoved"].integer_or_zero();
  }
  for (const auto& [kind, count] : counts) out.add(Metric::tasks, labels.with("kind", kind), count);
  out.add(Metric::recovery_objects_left, labels, left);
  out.add(Metric::recovery_moved_bytes, labels, moved);
}

void add_bands(Samples& out, const Labels& labels, const api::Value& bands) {
  const auto add = [&](Metric metric, const char* state, const char* member) {
    out.add(metric, labels.with("state", state), bands[member].integer_or_zero());
  };
  for (const char* state : {"all", "degraded", "down", "crowded", "filling"})
    add(Metric::bands, state, state);
  add(Metric::bands, "no_spare", "noSpare");
  add(Metric::stripes, "lost", "stripesLost");
  add(Metric::stripes, "wrong", "stripesWrong");
}

// Each point has other values of these: as series they would be of no use, and many.
bool is_tag_of_points(std::string_view key) {
  constexpr std::string_view tags[] = {
      care::tag::entity, care::tag::slot, care::tag::time,   care::tag::of,   care::tag::volume,
      care::tag::name,   care::tag::gone, care::tag::origin, care::tag::born, care::tag::limits};
  return std::ranges::count(tags, key) > 0 || key.starts_with(care::tag::base) ||
         key == care::tag::by_tag || key == care::tag::copy || key == care::tag::order;
}

void add_space(Samples& out, const Labels& labels, const api::Value& volume) {
  const bool is_snapshot = !volume["of"].is_null();
  const Labels id = labels.with("id", volume["id"].text_or_empty());
  const Labels own = id.with("kind", is_snapshot ? "snapshot" : "volume");
  out.add(Metric::volume_info,
          own.with("name", volume["name"].text_or_empty())
              .with("template", volume["template"].text_or_empty())
              .with("parent", volume["of"].text_or_empty()),
          1);
  out.add(Metric::volume_provisioned_bytes, own, volume["size"].integer_or_zero());
  if (const int64_t* const stored = volume["stored"].integer())
    out.add(Metric::volume_stored_bytes, own, *stored);
  if (const std::string* const tenant = volume["tenant"].text())
    out.add(Metric::volume_tag, id.with("tag", cli::tenant_tag).with("value", *tenant), 1);
  for (const auto& [key, value] : volume["tags"].members())
    if (!is_snapshot || !is_tag_of_points(key))
      out.add(Metric::volume_tag, id.with("tag", key).with("value", value.text_or_empty()), 1);
}

}  // namespace

Samples cluster_samples(const Labels& labels, const api::Value& status) {
  Samples out;
  const api::Value& figures = status["figures"];
  const std::string severity = status["severity"].text_or_empty();
  out.add(Metric::health, labels, severity == "ok" ? 0 : severity == "warning" ? 1 : 2);
  for (const api::Value& finding : figures["findings"].elements())
    out.add(Metric::findings,
            labels.with("code", finding["code"].text_or_empty())
                .with("severity", finding["severity"].text_or_empty()),
            finding["count"].integer_or_zero());
  add_members(out, labels, figures);
  add_networks(out, labels, status);
  add_tasks(out, labels, status["tasks"]);
  add_bands(out, labels, status["bands"]);
  for (const auto& [state, count] : status["sets"].members())
    out.add(Metric::sets, labels.with("state", state == "readOnly" ? "read_only" : state),
            count.integer_or_zero());
  const api::Value& volumes = status["volumes"];
  for (const auto& [kind, count] : {std::pair{"volume", &volumes["all"]},
                                    {"snapshot", &volumes["snapshots"]},
                                    {"attachment", &volumes["attached"]},
                                    {"trash", &figures["trash"]}})
    out.add(Metric::volumes, labels.with("kind", kind), count->integer_or_zero());
  out.add(Metric::lost_ranges, labels, figures["lostRanges"].integer_or_zero());
  out.add(Metric::cluster_capacity_bytes, labels, status["space"]["capacity"].integer_or_zero());
  out.add(Metric::cluster_used_bytes, labels, status["space"]["used"].integer_or_zero());
  out.add(Metric::cluster_provisioned_bytes, labels, volumes["size"].integer_or_zero());
  out.add(Metric::layers, labels, figures["layers"].integer_or_zero());
  out.add(Metric::layers_limit, labels, figures["layersMax"].integer_or_zero());
  return out;
}

Samples space_samples(const Labels& labels, const api::Value& space, const api::Value& templates) {
  Samples out;
  for (const api::Value& volume : space["volumes"].elements()) add_space(out, labels, volume);
  for (const api::Value& row : templates.elements()) {
    const Labels own = labels.with("template", row["name"].text_or_empty());
    const auto add = [&](const char* of, const api::Value& bytes) {
      out.add(Metric::template_space_bytes, own.with("of", of), bytes.integer_or_zero());
    };
    add("provisioned", row["volumesSize"]);
    if (space["whole"].boolean_or_false()) add("stored", row["storedSize"]);
    add("free", row["stored"]["free"]);
    add("capacity", row["stored"]["capacity"]);
    for (const char* of : {"coded", "plain", "warm", "wasted", "raw"})
      if (const int64_t* const bytes = row["erasure"][of].integer())
        out.add(Metric::template_erasure_bytes, own.with("of", of), *bytes);
  }
  return out;
}

}  // namespace sp::stats

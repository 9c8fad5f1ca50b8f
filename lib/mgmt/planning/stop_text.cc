#include "mgmt/planning/stop_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "api/findings.h"
#include "cluster/map/encryption_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/rooms.h"
#include "cluster/map/shape.h"
#include "mgmt/planning/forms.h"
#include "mgmt/planning/views.h"

namespace sp::mgmt {

namespace {

template <class Ids>
std::string listed(const Ids& ids) {
  std::vector<std::string> names;
  for (const auto id : ids) names.push_back(std::to_string(id));
  return some_of(names, 8);
}

std::string text_of(const map::Map& map, const map::StopCheck::Hanging& hanging, bool of_room) {
  const std::vector<std::string> volumes = volumes_on(map, hanging.sets);
  std::string text =
      fmt::format("{} disk sets of template {}", hanging.sets.size(), hanging.template_name);
  if (!volumes.empty()) text += fmt::format(" ({})", some_of(volumes));
  text += fmt::format(" would have fewer than {} complete copies", hanging.needed);
  if (!hanging.away.empty())
    text += fmt::format(", as disk{} {} {} offline or not complete",
                        hanging.away.size() == 1 ? "" : "s", listed(hanging.away),
                        hanging.away.size() == 1 ? "is" : "are");
  if (of_room && !map::spans_rooms(hanging.copies))
    return text + "; only a template with four copies keeps two in each room";
  if (of_room && hanging.needed > map::copies_per_room)
    return text + "; lower --min-copies of the template to 2, or accept that with --force";
  if (hanging.always)
    return text + fmt::format(
                      ": they keep {}, so any node that stops makes writes wait until it is back; "
                      "have more copies kept, or accept that with --force",
                      hanging.copies);
  if (hanging.recovering > 0)
    return text + fmt::format("; {} of them recover: wait for 'sp-status --wait healthy'",
                              hanging.recovering);
  return text + "; bring those back first";
}

std::string text_of(const map::StopCheck::HangingBands& hanging) {
  std::string text = fmt::format("{} bands of template {} would have fewer than {} of {} columns",
                                 hanging.bands.size(), hanging.template_name, hanging.needed,
                                 hanging.data + map::parity_columns);
  if (!hanging.away.empty())
    return text + fmt::format(", as disk{} {} {} offline; bring those back first",
                              hanging.away.size() == 1 ? "" : "s", listed(hanging.away),
                              hanging.away.size() == 1 ? "is" : "are");
  if (hanging.filling > 0)
    return text + fmt::format("; {} of them are being filled: wait for 'sp-status --wait healthy'",
                              hanging.filling);
  return text + (hanging.crowded > 0 ? ", as the node has several of them; add disks of another "
                                       "fault set, or accept that with --force"
                                     : "; accept that with --force");
}

// With one server, no stop is unnoticed. So what matters is whether somebody would wait.
std::vector<std::string> reasons_of_one_server(const map::Map& map) {
  std::set<std::string> names;
  for (const auto& [key, row] : map.attachments)
    if (const auto volume = map.volumes.find(row.volume); volume != map.volumes.end())
      names.insert(shown_name(map, volume->second));
  if (names.empty()) return {};
  return {
      fmt::format("the cluster has one server, so all I/O would wait; in use: {}; stop what "
                  "uses them, or accept that with --force",
                  some_of(std::vector(names.begin(), names.end())))};
}

}  // namespace

std::vector<std::string> volumes_on(const map::Map& map, const std::vector<SetId>& sets) {
  std::vector<std::string> names;
  if (sets.empty()) return names;
  const GroupId group = sets.front().group;
  const uint64_t count = map.groups.at(group).set_count;
  for (const auto& [id, volume] : map.volumes) {
    if (volume.group != group || !is_shown(map, id)) continue;
    const bool on = std::any_of(sets.begin(), sets.end(), [&, &row = volume](SetId set) {
      return objects_on(map, row, count, set.index) > 0;
    });
    if (on) names.push_back(shown_name(map, volume));
  }
  return names;
}

std::string start_problem_text(const std::vector<member::ServiceReport>& reports,
                               const map::Node& node) {
  for (const member::ServiceReport& one : reports)
    if (node.up && one.service.node == node.id && !one.node.start_problem.text.empty())
      return fmt::format("node {} ({}) could not start again: {}", node.id, node.name,
                         one.node.start_problem.text);
  return "";
}

std::string stopped_text(const map::StopCheck& check) {
  return check.room.empty() ? fmt::format("node {}", check.nodes.front()) : "room " + check.room;
}

StopTexts stop_texts(const map::Map& map, const map::StopCheck& check) {
  StopTexts texts;
  const auto stops = [&check](NodeId node) { return std::ranges::count(check.nodes, node) > 0; };
  for (const auto& hanging : check.hanging)
    texts.reasons.push_back(text_of(map, hanging, !check.room.empty()));
  for (const auto& hanging : check.hanging_bands) texts.reasons.push_back(text_of(hanging));
  if (check.quorum_hangs()) {
    std::string text = fmt::format("{} of {} voting nodes would be left, and {} are needed",
                                   check.voters_left, check.voters, check.voters_needed);
    text += check.voters_away.empty()
                ? check.room.empty() ? "; add voting nodes" : "; see ROOM-SETUP in sp-recovery(7)"
                : fmt::format(": bring node {} back first", listed(check.voters_away));
    texts.reasons.push_back(std::move(text));
  }
  if (!texts.reasons.empty() && map::only_server(map) != 0 && check.voters_away.empty())
    texts.reasons = reasons_of_one_server(map);
  if (!texts.reasons.empty() && !check.in_maintenance.empty())
    texts.notes.push_back(
        fmt::format("node {} is in maintenance, and counted as offline; sp-node maintenance NODE "
                    "--end ends that",
                    listed(check.in_maintenance)));
  for (const auto& [id, row] : map.disk_encryption) {
    if (row.problem.starts_with(map::locking_disk_prefix) && map.disk_serves(id) &&
        stops(map.disks.at(id).server.node))
      texts.reasons.push_back(fmt::format("disk {}: {}", id, row.problem));
  }
  if (check.is_down) texts.notes.push_back(stopped_text(check) + " is down already");
  std::vector<std::string> attached;
  for (const VolumeId volume : check.attached)
    if (const auto row = map::exported_volume(map, volume))
      attached.push_back(shown_name(map, *row));
  if (!attached.empty())
    texts.notes.push_back("attached there: " + some_of(attached, 20) +
                          "; what uses them stops with the " +
                          (check.room.empty() ? "node" : "room") + ", or is moved before");
  for (const auto& [key, visit] : map.visits) {
    if (stops(visit.client))
      texts.notes.push_back(
          fmt::format("volumes of member '{}' may be attached there; see sp-attach --list",
                      member_name(map, visit.owner)));
  }
  if (check.management_passes_on)
    texts.notes.push_back("management is active there, and passes to another node");
  if (check.management_ends)
    texts.notes.push_back("no other management service is up: without it nothing can be changed");
  return texts;
}

}  // namespace sp::mgmt

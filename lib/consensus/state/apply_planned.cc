// Planned work: nodes in maintenance, and disks that are emptied.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/fault_sets.h"
#include "cluster/map/rooms.h"
#include "cluster/map/stop_check.h"
#include "consensus/state/apply.h"
#include "consensus/state/place.h"
#include "platform/base/probe.h"

namespace sp::state {

using namespace sp::map;

namespace {

// The template's placement group for one copy, if no other disk of it can take that copy.
std::optional<std::string> group_left_empty(const Draft& draft, const Template& row, DiskId disk) {
  const auto is_drained = [&draft](DiskId id) {
    const DiskCare* const care = draft.find<DiskCare>(id);
    return care != nullptr && care->drain != Drain::off;
  };
  for (const std::string& name : {row.place_tail, row.place_head}) {
    const auto* const group = draft.find<PlacementGroup>(name);
    if (name != row.place_all && group != nullptr && group->disks.contains(disk) &&
        std::ranges::all_of(group->disks, is_drained))
      return name;
  }
  return std::nullopt;
}

}  // namespace

Status place_drained(Draft& draft, DiskId disk) {
  const std::string who = "disk " + std::to_string(disk);
  const DiskCare* care = draft.find<DiskCare>(disk);
  const Drain drain = care == nullptr ? Drain::off : care->drain;
  std::set<std::string> groups;
  for (const auto& [name, group] : draft.map().placement_groups)
    if (group.disks.contains(disk)) groups.insert(name);
  std::map<SetId, std::vector<DiskId>> before;
  if (drain == Drain::on)
    for (const auto& [id, set] : draft.map().sets) {
      std::vector<DiskId> target = final_target(draft.map(), set);
      if (std::find(target.begin(), target.end(), disk) != target.end())
        before.emplace(id, std::move(target));
    }
  place_groups_with(draft, groups, drain == Drain::off ? disk : DiskId{0});
  for (const auto& [id, target] : before) {
    const std::vector<DiskId> now = final_target(draft.map(), *draft.find<DiskSet>(id));
    const bool stays = std::find(now.begin(), now.end(), disk) != now.end();
    const bool crowded = is_crowded(draft.map(), now) && !is_crowded(draft.map(), target);
    if (!stays && !crowded && now.size() >= target.size()) continue;
    const AllocationGroup& group = *draft.find<AllocationGroup>(id.group);
    const Template& row = *draft.find<Template>(group.template_name);
    if (const auto home = group_left_empty(draft, row, disk)) {
      return Error(Code::refused,
                   who + " cannot be drained: it is the last disk of placement group " + *home +
                       "; add a disk to that group, or give template " + row.name +
                       " another group with 'sp-template update'");
    }
    return Error(Code::refused,
                 who + " cannot be drained: without it the " + std::to_string(group.copies) +
                     " copies of template " + group.template_name +
                     " would not be on different fault sets; add disks of another one" +
                     (spans_rooms(group.copies) ? " in the same room" : "") +
                     " to placement group " + row.place_all);
  }
  SP_PROBE(state_disk_drained);
  return {};
}

void forget_idle_servers(Draft& draft) {
  std::set<ServiceId> idle;
  for (const auto& [id, service] : draft.map().services)
    if (id.kind == ServiceKind::server && !service.up && draft.disks_of(id).empty())
      idle.insert(id);
  for (const ServiceId id : idle) draft.erase<Service>(id);
}

Status apply_one(Draft& draft, const BeginMaintenance& command) {
  const Maintenance& given = command.row;
  if (draft.find<Node>(given.node) == nullptr) return no_node(given.node);
  if (given.until_ms <= given.begun_ms)
    return Error(Code::invalid, "maintenance has to end after it has begun");
  uint32_t others = 0;
  std::string named;
  std::vector<NodeId> over;
  for (const auto& [id, row] : draft.map().maintenance) {
    if (id == given.node) continue;
    if (is_in_maintenance(row, given.begun_ms)) {
      ++others;
      named += (named.empty() ? "" : ", ") + std::to_string(id);
    } else if (const Node* node = draft.find<Node>(id); node == nullptr || node->up) {
      over.push_back(id);
    }
  }
  if (command.nodes_max != 0 && others >= command.nodes_max)
    return Error(Code::refused, "node " + std::to_string(given.node) +
                                    " has to wait: in maintenance already: " + named +
                                    "; 'sp-node maintenance NODE --end' ends that");
  for (const NodeId id : over) draft.erase<Maintenance>(id);
  draft.edit<Maintenance>(given.node) = given;
  return {};
}

Status apply_one(Draft& draft, const EndMaintenance& command) {
  if (draft.find<Maintenance>(command.node) == nullptr)
    return Error(Code::not_found,
                 "node " + std::to_string(command.node) + " is not in maintenance");
  draft.erase<Maintenance>(command.node);
  return {};
}

}  // namespace sp::state

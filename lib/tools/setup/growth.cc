// The layout of nodes and drives that join a running cluster.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "platform/base/limits.h"
#include "tools/setup/journal_plan.h"
#include "tools/setup/shape.h"

namespace sp::setup {

namespace {

using GroupNames = std::vector<std::string>;

bool is_removed(const ClusterView& view, NodeId id) {
  const auto node = view.nodes.find(std::to_string(id));
  return node != view.nodes.end() && node->second.status == "removed";
}

// The node of sp.toml that this computer is, or 0.
Result<NodeId> listed_node(const cli::Config& config, const ClusterView& view,
                           const Computer& computer) {
  const cli::NodeConfig given = node_of(computer, 0);
  for (const auto& [id, node] : config.nodes) {
    if (node.address != given.address && node.name != given.name) continue;
    if (is_removed(view, id))
      return Error(Code::refused, fmt::format("{} was node {}, which is removed. First delete its "
                                              "sections from sp.toml on all nodes",
                                              node.name, id));
    if (node.address != given.address)
      return Error(Code::invalid, fmt::format("node {} is called {} too, and has the address {}. "
                                              "Give that address, or change the host name",
                                              id, node.name, node.address));
    if ((!given.fault_set.empty() && given.fault_set != node.fault_set) ||
        (!given.other_addresses.empty() && given.other_addresses != node.other_addresses))
      return Error(Code::invalid, fmt::format("{} has another fault set or other networks in "
                                              "sp.toml. Give only {} and the drives",
                                              node.name, node.address));
    return id;
  }
  return NodeId{0};
}

Result<NodeId> free_node_number(const cli::Config& config, const ClusterView& view,
                                const Computer& computer) {
  for (const auto& [key, node] : view.nodes)
    if (node.status != "removed" && node.name == computer.name &&
        without_port(node.address) == computer.addresses.front())
      return node.id;  // 'sp-node add' or the leader has added it
  for (NodeId id = 1; id <= limits::nodes_max; ++id)
    if (!config.nodes.contains(id) && !view.nodes.contains(std::to_string(id))) return id;
  return Error(Code::refused,
               "all 63 node numbers have been used. Add a hypervisor with "
               "--add-host, or reuse a number by hand as sp-node(8) describes");
}

struct Census {
  size_t voters = 0, mgmt = 0, with_fault_set = 0;
};

Census take_census(const cli::Config& config, const ClusterView& view) {
  Census census;
  for (const auto& [id, node] : config.nodes) {
    if (is_removed(view, id)) continue;
    const auto row = view.nodes.find(std::to_string(id));
    census.voters += row == view.nodes.end() ? node.voting : row->second.voting;
    census.mgmt += node.mgmt;
    census.with_fault_set += !node.fault_set.empty();
  }
  return census;
}

// Refuses what would break the rooms or the witness that the cluster has. `id`: 0 for a new node.
Status check_place(const ConfigText& file, const Computer& computer, NodeId id) {
  const cli::NodeConfig listed = id == 0 ? cli::NodeConfig() : file.config().nodes.at(id);
  const NodeId witness = file.witness();
  const auto invalid = [&](const std::string& text) {
    return Error(Code::invalid, computer.name + ' ' + text);
  };
  if (computer.is_witness && witness != 0 && witness != id)
    return invalid(fmt::format("would be a second witness. First run 'sp-setup --remove {} --yes'",
                               file.config().nodes.at(witness).name));
  if (computer.is_witness && (!listed.servers.empty() || !listed.room.empty()))
    return invalid("has disks or a room, so it cannot be the witness. Name a third computer");
  if (id != 0 && id == witness && (!computer.drives.empty() || !computer.room.empty()))
    return invalid("is the witness, which only votes. Remove it, and add it again as a server");
  if (!listed.room.empty() && !computer.room.empty() && listed.room != computer.room)
    return invalid(
        fmt::format("is in room {}. To move it, remove it and add it again", listed.room));
  const std::set<std::string> rooms = rooms_in(file.config());
  const bool needs_room =
      !computer.room.empty() || (!computer.drives.empty() && listed.servers.empty());
  if (rooms.size() < 2 || !needs_room || rooms.contains(computer.room) || !listed.room.empty())
    return {};
  return invalid(fmt::format("must be in one of the two rooms. Write --room {} before it",
                             fmt::join(rooms, " or --room ")));
}

// `candidates`: the new nodes with drives from this one on. 0 if the shape decides the votes.
Result<NodeId> add_new_node(Layout& layout, const ClusterView& view, const Computer& computer,
                            size_t candidates) {
  const cli::Config& config = layout.file.config();
  SP_TRY(const NodeId id, free_node_number(config, view, computer));
  cli::NodeConfig node = node_of(computer, id);
  if (!computer.drives.empty()) {
    const Census census = take_census(config, view);
    if (census.with_fault_set > 0 && node.fault_set.empty())
      return Error(Code::invalid,
                   "the cluster has fault sets. Name that of " + node.name + " with --fault-set");
    // With racks, only the administrator can tell whether more votes in one of them do harm.
    node.voting = candidates > 0 && node.fault_set.empty() &&
                  census.voters < voters_wanted(census.voters + candidates);
    // The operator's certificate is not on the new node.
    node.mgmt = node.room.empty() && census.mgmt < mgmt_nodes_max && config.cert_file.empty();
  }
  SP_CHECK(layout.file.add_node(node));
  return id;
}

// After the highest number that the node has had. If its range ends, the highest free numbers.
Result<DiskId> free_disk_numbers(const Layout& layout, const ClusterView& view,
                                 const PlacedDrive& placed) {
  std::set<uint32_t> used{0};
  for (const auto& [key, disk] : view.disks) used.insert(disk.id);
  for (const DiskNote& note : layout.file.disk_notes()) used.insert(note.id);
  const uint32_t count = placed.drive.part_count, base = placed.node * disk_numbers_per_node;
  const uint32_t end = std::min(base + disk_numbers_per_node, limits::disks_max);
  uint32_t listed = 0;  // a forgotten disk without a note may still be in the list
  for (const auto& [instance, server] : layout.file.config().nodes.at(placed.node).servers)
    if (placed.server == 0) listed += static_cast<uint32_t>(server.disks.size());
  const uint32_t next = std::max(base + listed, *std::prev(used.lower_bound(end))) + 1;
  if (next + count <= end) return static_cast<DiskId>(next);
  for (uint32_t id = limits::disks_max - count; id > 0; --id)
    if (used.lower_bound(id) == used.lower_bound(id + count)) return static_cast<DiskId>(id);
  return Error(Code::refused, "no disk number is free for " + placed.drive.path);
}

// The groups that hold all disks of this medium. The first disks of a medium get their own group.
Result<GroupNames> groups_for(const ClusterView& view, const Drive& drive) {
  std::optional<GroupNames> common;
  for (const auto& [key, disk] : view.disks) {
    const GroupNames names = view.groups_with(disk.id);
    if (names.empty() || disk.is_flash == (drive.medium == Medium::hdd)) continue;
    if (!common) common = names;
    std::erase_if(*common, [&](const auto& name) { return std::ranges::count(names, name) == 0; });
  }
  if (!common) return GroupNames{group_of(drive.medium)};
  if (!common->empty()) return *common;
  return Error(Code::invalid, fmt::format("disks like {} are in different placement groups. Choose "
                                          "one with --group; see 'sp-placement list'",
                                          drive.given_path));
}

// Of the replaced disks, those whose place this drive takes: the ones of its medium, if there are
// any.
std::vector<const ClusterView::Disk*> predecessors(const ClusterView& view,
                                                   const std::vector<DiskId>& replaced,
                                                   const Drive& drive) {
  std::vector<const ClusterView::Disk*> alike, all;
  for (const DiskId id : replaced) {
    const ClusterView::Disk* const disk = view.disk(id);
    if (disk == nullptr || view.groups_with(id).empty()) continue;
    all.push_back(disk);
    if (disk->is_flash == (drive.medium != Medium::hdd)) alike.push_back(disk);
  }
  return alike.empty() ? all : alike;
}

Result<GroupNames> groups_of_successor(const ClusterView& view,
                                       const std::vector<const ClusterView::Disk*>& old,
                                       const Drive& drive) {
  const GroupNames groups = view.groups_with(old.front()->id);
  if (old.front()->is_flash && drive.medium == Medium::hdd)
    return Error(
        Code::invalid,
        fmt::format("{} is a hard disk, and disk {} is flash. If that is meant, give --group {}",
                    drive.given_path, old.front()->id, fmt::join(groups, " --group ")));
  for (const ClusterView::Disk* const disk : old)
    if (view.groups_with(disk->id) != groups)
      return Error(
          Code::invalid,
          fmt::format(
              "disks {} and {} are in different placement groups. Replace one after the other",
              old.front()->id, disk->id));
  return groups;
}

Status place_new_drive(Layout& layout, const ClusterView& view, const Computer& computer,
                       PlacedDrive placed, const GroupNames& chosen,
                       const std::vector<DiskId>& replaced) {
  for (const auto& [key, disk] : view.disks)
    if (disk.is_up() && disk.node() == placed.node && placed.server != 0 &&
        disk.device == placed.drive.disk_paths().front())
      placed.first_id = disk.id;
  const auto old = predecessors(view, replaced, placed.drive);
  const GroupNames present = view.groups_with(placed.first_id);
  if (!chosen.empty()) placed.groups = chosen;
  const auto is_planned = [&](const auto& name) {
    return std::ranges::count(placed.groups, name) != 0;
  };
  if (!std::ranges::all_of(present, is_planned)) {
    placed.groups.clear();  // the administrator has placed this disk
  } else if (placed.groups.empty()) {
    SP_TRY(placed.groups, old.empty() ? groups_for(view, placed.drive)
                                      : groups_of_successor(view, old, placed.drive));
  }
  if (placed.first_id == 0) {
    SP_TRY(placed.first_id, free_disk_numbers(layout, view, placed));
    const uint8_t server = old.empty() ? 0 : old[layout.drives.size() % old.size()]->server();
    SP_CHECK(record_drive(layout, placed, computer, server));
  }
  layout.drives.push_back(std::move(placed));
  return {};
}

void remark_on_new_groups(Layout& layout, const ClusterView& view) {
  std::set<std::string> new_groups;
  for (const PlacedDrive& placed : layout.drives)
    for (const std::string& group : placed.groups)
      if (!view.groups.contains(group)) new_groups.insert(group);
  for (const std::string& group : new_groups)
    layout.remarks.push_back(fmt::format(
        "the group {0} is new. It stores data after 'sp-template create {0} --place-all {0}'",
        group));
}

}  // namespace

Result<Layout> plan_growth(ConfigText file, const std::vector<Computer>& computers,
                           const ClusterView& view, const std::vector<std::string>& groups,
                           const std::vector<DiskId>& replaced) {
  Layout layout{std::move(file)};
  size_t candidates = 0;
  for (const Computer& computer : computers) {
    SP_TRY(const NodeId id, listed_node(layout.file.config(), view, computer));
    SP_CHECK(check_place(layout.file, computer, id));
    layout.nodes.push_back(id);
    candidates += id == 0 && !computer.drives.empty();
  }
  const bool names_witness = std::ranges::any_of(computers, &Computer::is_witness);
  for (size_t index = 0; index < computers.size(); ++index) {
    const Computer& computer = computers[index];
    NodeId& id = layout.nodes[index];
    if (id == 0) {
      const bool votes_by_shape = names_witness || !computer.room.empty();
      SP_TRY(id, add_new_node(layout, view, computer, votes_by_shape ? 0 : candidates));
      candidates -= !computer.drives.empty();
    } else if (!computer.room.empty() && layout.file.config().nodes.at(id).room.empty()) {
      SP_CHECK(layout.file.set_room(id, computer.room));
    }
    if (computer.is_witness && layout.file.witness() == 0) layout.file.name_witness(id);
    for (const Drive& drive : computer.drives)
      SP_CHECK(place_new_drive(layout, view, computer, find_drive(layout.file, id, drive), groups,
                               replaced));
    SP_CHECK(place_journals(layout, id, computer, view));
  }
  if (replaced.empty()) remark_on_new_groups(layout, view);
  return layout;
}

}  // namespace sp::setup

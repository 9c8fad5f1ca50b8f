#include "tools/setup/shape.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/rooms.h"

namespace sp::setup {

namespace {

constexpr size_t copies_on_one_server = 2;

size_t count_fault_sets(const cli::Config& config, const std::set<NodeId>& nodes,
                        const std::optional<std::string>& room = std::nullopt) {
  std::set<std::pair<std::string, NodeId>> sets;
  for (const auto& [id, node] : config.nodes)
    if (nodes.contains(id) && room.value_or(node.room) == node.room)
      sets.emplace(node.fault_set, node.fault_set.empty() ? id : NodeId{0});
  return sets.size();
}

std::set<NodeId> listed_servers(const cli::Config& config) {
  std::set<NodeId> servers;
  for (const auto& [id, node] : config.nodes)
    if (!node.servers.empty()) servers.insert(id);
  return servers;
}

size_t count_drives(const std::vector<Site>& sites) {
  std::set<std::string> drives;
  for (const Site& site : sites) drives.insert(site.drive);
  return drives.size();
}

}  // namespace

std::vector<Site> sites_of(const Layout& layout, const ClusterView& view) {
  std::map<DiskId, Site> by_disk;
  for (const auto& [key, disk] : view.disks)
    by_disk[disk.id] = {disk.node(), disk.serial.empty() ? key : disk.serial,
                        view.groups_with(disk.id)};
  for (const PlacedDrive& placed : layout.drives) {
    const Drive& drive = placed.drive;
    for (uint32_t part = 0; part < drive.part_count; ++part) {
      const Site planned{placed.node, drive.whole.empty() ? drive.path : drive.whole, {}};
      Site& site =
          by_disk.try_emplace(static_cast<DiskId>(placed.first_id + part), planned).first->second;
      site.groups.insert(site.groups.end(), placed.groups.begin(), placed.groups.end());
    }
  }
  std::vector<Site> sites;
  sites.reserve(by_disk.size());
  for (auto& [id, site] : by_disk) sites.push_back(std::move(site));
  return sites;
}

std::set<NodeId> nodes_of(const std::vector<Site>& sites) {
  std::set<NodeId> nodes;
  for (const Site& site : sites) nodes.insert(site.node);
  return nodes;
}

std::set<std::string> rooms_in(const cli::Config& config) {
  std::set<std::string> rooms;
  for (const auto& [id, node] : config.nodes)
    if (!node.room.empty()) rooms.insert(node.room);
  return rooms;
}

size_t copies_apart(const cli::Config& config, const std::vector<Site>& sites,
                    const std::string& group) {
  std::vector<Site> members = sites;
  std::erase_if(members,
                [&](const Site& site) { return std::ranges::count(site.groups, group) == 0; });
  if (nodes_of(sites).size() == 1) return std::min(count_drives(members), copies_on_one_server);
  const std::set<NodeId> nodes = nodes_of(members);
  const auto is_complete = [&](const std::string& room) {
    return count_fault_sets(config, nodes, room) >= map::copies_per_room;
  };
  if (std::ranges::count_if(rooms_in(config), is_complete) == 2) return limits::copies_in_rooms;
  return std::min(count_fault_sets(config, nodes), copies_wanted);
}

std::set<NodeId> two_of_each_room(const std::vector<cli::NodeConfig>& servers) {
  std::map<std::string, std::vector<const cli::NodeConfig*>> by_room;
  for (const cli::NodeConfig& server : servers) by_room[server.room].push_back(&server);
  std::set<NodeId> chosen;
  for (auto& entry : by_room) {
    std::vector<const cli::NodeConfig*>& list = entry.second;
    const std::string& first_set = list.front()->fault_set;
    std::stable_partition(list.begin() + 1, list.end(), [&](const cli::NodeConfig* other) {
      return first_set.empty() || other->fault_set != first_set;
    });
    list.resize(std::min(list.size(), duties_per_room));
    for (const cli::NodeConfig* const server : list) chosen.insert(server->id);
  }
  return chosen;
}

Status check_rooms(const Layout& layout) {
  const cli::Config& config = layout.file.config();
  const std::set<std::string> rooms = rooms_in(config);
  if (rooms.size() != 2)
    return Error(Code::invalid,
                 fmt::format("a cluster has two rooms or none, but this one would have: {}. Write "
                             "each --room before its servers. For more places, use --fault-set",
                             fmt::join(rooms, ", ")));
  const std::set<NodeId> servers = listed_servers(config);
  for (const NodeId id : servers)
    if (const cli::NodeConfig& node = config.nodes.at(id); node.room.empty())
      return Error(Code::invalid,
                   fmt::format("{} has disks, so it needs a room. Name {} after a --room",
                               node.name, node.address));
  for (const std::string& room : rooms)
    if (count_fault_sets(config, servers, room) < map::copies_per_room)
      return Error(Code::invalid,
                   fmt::format("room {} keeps two copies, so it needs two servers with disks, in "
                               "different fault sets. For two servers in all, leave out --room",
                               room));
  if (layout.file.witness() == 0)
    return Error(Code::invalid,
                 "two rooms need a witness in a third place, or the loss of a room would stop the "
                 "other. Name it with --witness");
  return {};
}

Status check_witness(const Layout& layout) {
  const size_t count = listed_servers(layout.file.config()).size();
  if (count == 2 || !rooms_in(layout.file.config()).empty()) return {};
  return Error(Code::invalid,
               fmt::format("a witness is for two servers or two rooms, but this cluster would have "
                           "{} with disks. Leave out --witness",
                           count == 1 ? "one server" : fmt::format("{} servers", count)));
}

void warn_of_shape(Layout& layout, const std::vector<Site>& sites, const std::set<NodeId>& voters) {
  const cli::Config& config = layout.file.config();
  const size_t server_count = nodes_of(sites).size();
  if (server_count == 2 && voters.size() == 1 && config.nodes.contains(*voters.begin()))
    layout.remarks.push_back(
        fmt::format("warning: without a witness, all I/O depends on {}, which has the only vote. "
                    "Add a witness with 'sp-setup --add --witness ADDRESS'",
                    config.nodes.at(*voters.begin()).name));
  if (server_count != 1) return;
  if (count_drives(sites) == 1)
    layout.remarks.emplace_back(
        "warning: a single drive keeps a single copy, so its loss loses all data. Add a drive or a "
        "server with 'sp-setup --add'");
  for (const PlacedJournals& journals : layout.journals)
    if (journals.drive.part_count > 1 && count_drives(sites) > 1)
      layout.remarks.push_back(fmt::format(
          "warning: the hard disks of the only server share {} for their journals, so the loss of "
          "that drive loses the last writes of both copies. Leave out journal=, or add a server",
          journals.drive.path));
}

}  // namespace sp::setup

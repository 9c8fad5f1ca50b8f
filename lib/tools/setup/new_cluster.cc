// The layout of a new cluster.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "tools/setup/journal_plan.h"
#include "tools/setup/shape.h"

namespace sp::setup {

namespace {

constexpr size_t first_nodes_max = 40;  // the disks of node N are N01 to N99, and 4095 is the last

void give_duties_beside_witness(std::vector<cli::NodeConfig>& nodes,
                                const std::vector<Computer>& computers) {
  std::vector<cli::NodeConfig> servers;
  for (const cli::NodeConfig& node : nodes)
    if (!computers[node.id - 1].drives.empty()) servers.push_back(node);
  for (const NodeId id : two_of_each_room(servers))
    nodes[id - 1].voting = nodes[id - 1].mgmt = true;
}

// Votes and management go to the fault sets in turn, so that one rack does not hold the quorum.
std::vector<cli::NodeConfig> first_nodes(const std::vector<Computer>& computers) {
  std::vector<cli::NodeConfig> nodes;
  std::map<std::string, size_t> seen;
  std::set<std::pair<size_t, size_t>> turns;
  for (const Computer& computer : computers) {
    turns.emplace(computer.fault_set.empty() ? 0 : seen[computer.fault_set]++, nodes.size());
    nodes.push_back(node_of(computer, static_cast<NodeId>(nodes.size() + 1)));
  }
  if (std::ranges::any_of(computers, &Computer::is_witness)) {
    give_duties_beside_witness(nodes, computers);
    return nodes;
  }
  size_t place = 0;
  for (const auto& [round, index] : turns) {
    nodes[index].voting = place < voters_wanted(nodes.size());
    nodes[index].mgmt = place++ < mgmt_nodes_max;
  }
  return nodes;
}

bool has_both_media(const std::vector<Computer>& computers) {
  std::set<std::string> groups;
  for (const Computer& computer : computers)
    for (const Drive& drive : computer.drives) groups.insert(group_of(drive.medium));
  return groups.size() > 1;
}

Status place_first_drives(Layout& layout, NodeId node, const Computer& computer, bool is_mixed) {
  uint32_t count = 0;
  for (const Drive& drive : computer.drives) {
    const auto id = static_cast<DiskId>(node * disk_numbers_per_node + count + 1);
    count += drive.part_count;
    if (count >= disk_numbers_per_node)
      return Error(Code::invalid,
                   computer.name +
                       ": its drives make more than 99 disks of up to 8 TiB. Add the "
                       "others with 'sp-setup --add' afterwards");
    PlacedDrive placed{drive, node, 0, id, {"all"}};
    if (is_mixed) placed.groups.emplace_back(group_of(drive.medium));
    SP_CHECK(record_drive(layout, placed, computer));
    layout.drives.push_back(std::move(placed));
  }
  return {};
}

// Takes over what an earlier run has decided. False if that run was for another node.
bool recall_node(Layout& layout, const cli::NodeConfig& node, const Computer& computer) {
  const auto found = layout.file.config().nodes.find(node.id);
  if (found == layout.file.config().nodes.end()) return false;
  const cli::NodeConfig& listed = found->second;
  if (listed.name != node.name || listed.fault_set != node.fault_set || listed.room != node.room ||
      computer.is_witness != (layout.file.witness() == node.id) ||
      cli::addresses_of(listed, 0) != cli::addresses_of(node, 0))
    return false;
  std::vector<std::string> paths;
  for (const auto& [instance, server] : listed.servers)
    paths.insert(paths.end(), server.disks.begin(), server.disks.end());
  size_t count = 0;
  for (const Drive& drive : computer.drives) {
    PlacedDrive placed = find_drive(layout.file, node.id, drive);
    if (placed.first_id == 0) {
      // Release 0.2.0 wrote no notes. It numbered the disks in order, and had one group.
      if (count >= paths.size() || paths[count] != drive.disk_paths().front()) return false;
      placed.first_id = static_cast<DiskId>(node.id * disk_numbers_per_node + count + 1);
      placed.groups = {"all"};
    }
    count += drive.part_count;
    layout.drives.push_back(std::move(placed));
  }
  return count == paths.size();
}

void offer_template(Layout& layout, const std::string& group, size_t copies) {
  const size_t count = copies_apart(layout.file.config(), sites_of(layout), group);
  if (count >= copies)
    layout.templates.push_back({group, group, copies});
  else if (count > 0)
    layout.remarks.push_back(fmt::format(
        "the group {} gets no template, because its disks cannot keep {} copies apart. See "
        "sp-template(8)",
        group, copies));
}

Status add_first_templates(Layout& layout) {
  const std::vector<Site> sites = sites_of(layout);
  const size_t server_count = nodes_of(sites).size();
  const size_t copies = std::max(copies_apart(layout.file.config(), sites, "all"),
                                 std::min(server_count, copies_wanted));
  // With two copies, a higher minimum would stop all writes whenever one is offline.
  layout.min_copies = copies < copies_wanted ? 1 : 2;
  if (copies_apart(layout.file.config(), sites, "all") < copies)
    return Error(Code::invalid,
                 fmt::format("{0} copies need disks in {0} fault sets. Name more fault sets, or "
                             "leave out --fault-set",
                             copies));
  offer_template(layout, group_of(Medium::ssd), copies);
  offer_template(layout, group_of(Medium::hdd), copies);
  const std::string group = layout.templates.empty() ? "all" : layout.templates.front().group;
  layout.templates.push_back({"default", group, copies});
  return {};
}

Status check_first_shape(Layout& layout) {
  if (layout.drives.empty()) return Error(Code::invalid, "no node has a drive");
  if (!rooms_in(layout.file.config()).empty()) SP_CHECK(check_rooms(layout));
  if (layout.file.witness() != 0) SP_CHECK(check_witness(layout));
  std::set<NodeId> voters;
  for (const auto& [id, node] : layout.file.config().nodes)
    if (node.voting) voters.insert(id);
  warn_of_shape(layout, sites_of(layout), voters);
  return {};
}

}  // namespace

Result<Layout> plan_cluster(ConfigText file, const std::vector<Computer>& computers) {
  if (computers.size() > first_nodes_max)
    return Error(Code::invalid, "at most 40 servers: add the others with 'sp-setup --add'");
  const auto witness_count = std::ranges::count_if(computers, &Computer::is_witness);
  if (witness_count > 1) return Error(Code::invalid, "a cluster has one witness");
  if (witness_count == 1 && computers.front().drives.empty())
    return Error(Code::invalid,
                 "the first node needs a vote, which beside a witness only a server has. Name a "
                 "server with drives first");
  const size_t listed_count = file.config().nodes.size();
  Layout layout{std::move(file)};
  for (const cli::NodeConfig& node : first_nodes(computers)) {
    const Computer& computer = computers[layout.nodes.size()];
    layout.nodes.push_back(node.id);
    if (listed_count == 0) {
      SP_CHECK(layout.file.add_node(node));
      if (computer.is_witness) layout.file.name_witness(node.id);
      SP_CHECK(place_first_drives(layout, node.id, computer, has_both_media(computers)));
    } else if (listed_count != computers.size() || !recall_node(layout, node, computer)) {
      return Error(Code::refused, layout.file.config().path +
                                      " has other servers or drives; nothing was "
                                      "changed. 'sp-setup --add' extends a cluster");
    }
    SP_CHECK(place_journals(layout, node.id, computer));
  }
  SP_CHECK(check_first_shape(layout));
  SP_CHECK(add_first_templates(layout));
  return layout;
}

}  // namespace sp::setup

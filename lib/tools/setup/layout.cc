#include "tools/setup/layout.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/limits.h"

namespace sp::setup {

namespace {

// A server uses one core. The rest is for the network, the clients and the virtual machines.
constexpr uint32_t cores_per_server = 4;

uint8_t choose_server(const Layout& layout, const PlacedDrive& placed, const Computer& computer) {
  const auto& servers = layout.file.config().nodes.at(placed.node).servers;
  const size_t servers_max =
      std::min(computer.core_count / cores_per_server, limits::servers_per_node_max);
  if (servers.empty() || (placed.drive.medium == Medium::nvme && servers.size() < servers_max)) {
    uint8_t unused = 1;
    while (servers.contains(unused)) ++unused;
    return unused;
  }
  const auto disk_count = [](const auto& server) { return server.second.disks.size(); };
  return std::ranges::min_element(servers, {}, disk_count)->first;
}

}  // namespace

size_t voters_wanted(size_t node_count) {
  return std::min(node_count - (node_count + 1) % 2, voters_max);
}

cli::NodeConfig node_of(const Computer& computer, NodeId id) {
  cli::NodeConfig node;
  node.id = id;
  node.name = computer.name;
  node.address = computer.addresses.front();
  node.other_addresses.assign(computer.addresses.begin() + 1, computer.addresses.end());
  node.fault_set = computer.fault_set;
  node.room = computer.room;
  node.voting = computer.is_witness;
  return node;
}

const char* group_of(Medium medium) { return medium == Medium::hdd ? "hdd" : "ssd"; }

PlacedDrive find_drive(const ConfigText& file, NodeId node, const Drive& drive) {
  PlacedDrive placed{drive, node, 0, 0, {}};
  const std::string path = drive.disk_paths().front();
  for (const auto& [instance, server] : file.config().nodes.at(node).servers)
    if (std::ranges::count(server.disks, path) != 0) placed.server = instance;
  if (placed.server == 0) return placed;
  for (const DiskNote& note : file.disk_notes()) {
    if (note.node != node || note.path != path) continue;
    placed.first_id = note.groups.empty() ? DiskId{0} : note.id;
    placed.groups = note.groups;
  }
  return placed;
}

Status record_drive(Layout& layout, PlacedDrive& placed, const Computer& computer,
                    uint8_t preferred_server) {
  const Drive& drive = placed.drive;
  if (placed.server == 0) {
    placed.server =
        preferred_server != 0 ? preferred_server : choose_server(layout, placed, computer);
    SP_CHECK(layout.file.add_disks(placed.node, placed.server, drive.disk_paths()));
  }
  if (drive.path != drive.given_path) layout.file.add_drive_note(placed.node, drive);
  DiskId id = placed.first_id;
  for (const std::string& path : drive.disk_paths())
    layout.file.add_note({id++, placed.node, path, placed.groups});
  return {};
}

std::string layout_text(const Layout& layout) {
  std::string text;
  const auto& nodes = layout.file.config().nodes;
  for (const NodeId id : layout.nodes) {
    const cli::NodeConfig& node = nodes.at(id);
    text +=
        fmt::format("node {} {} {} {} {} {}{}\n", id, node.name, node.address,
                    io::Address{node.address, node.beacon_port}.text(), node.voting ? "yes" : "no",
                    node.mgmt ? "yes" : "no", node.fault_set.empty() ? "" : " " + node.fault_set);
    if (!node.room.empty()) text += fmt::format("room {} {}\n", id, node.room);
    if (id == layout.file.witness()) text += fmt::format("witness {}\n", id);
  }
  std::map<std::string, std::vector<uint32_t>> groups;
  for (const PlacedDrive& placed : layout.drives) {
    text += fmt::format("drive {} {} {} {} {} {}\n", placed.node, placed.server,
                        nodes.at(placed.node).servers.at(placed.server).port, placed.first_id,
                        placed.drive.path, fmt::join(placed.drive.disk_paths(), " "));
    for (const std::string& group : placed.groups)
      for (uint32_t part = 0; part < placed.drive.part_count; ++part)
        groups[group].push_back(placed.first_id + part);
  }
  for (const auto& [drive, node, parts] : layout.journals) {
    text += fmt::format("journal {} {}", node, drive.path);
    for (const auto& [disk, part] : parts)
      text += fmt::format(" {}={}", disk, drive.disk_paths()[part]);
    text += "\n";
  }
  for (const auto& [name, ids] : groups)
    text += fmt::format("group {} {}\n", name, fmt::join(ids, " "));
  for (const NewTemplate& row : layout.templates)
    text += fmt::format("template {} {} {}\n", row.name, row.group, row.copies);
  if (!layout.templates.empty()) text += fmt::format("min-copies {}\n", layout.min_copies);
  for (const std::string& step : layout.steps) text += step + "\n";
  for (const std::string& remark : layout.remarks) text += "remark " + remark + "\n";
  for (const std::string& advice : layout.advice) text += "advice " + advice + "\n";
  return text;
}

std::string listing_text(const ConfigText& file) {
  const cli::Config& config = file.config();
  std::string text = fmt::format("id {:016x}\nkey_file {}\ntoken_file {}\nhost_state_dir {}\n",
                                 config.cluster_id, config.key_file, config.token_file,
                                 config.host.value_or(cli::NodeConfig()).state_dir);
  for (const auto& [id, node] : config.nodes) {
    text += fmt::format("node {} {} {}\n", id, node.name, node.address);
    if (!node.other_addresses.empty())
      text += fmt::format("other_addresses {} {}\n", id, fmt::join(node.other_addresses, "+"));
    if (!node.room.empty()) text += fmt::format("room {} {}\n", id, node.room);
    if (node.mgmt) text += fmt::format("manage {} yes\n", id);
    for (const auto& [instance, server] : node.servers)
      for (const std::string& path : server.disks) text += fmt::format("disk {} {}\n", id, path);
  }
  for (const std::string& note : file.drive_notes()) text += "drive " + note + "\n";
  return text;
}

}  // namespace sp::setup

// The plans for the disks and the servers of a node.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/remote.h"
#include "tools/setup/change.h"

namespace sp::setup {

namespace {

std::optional<DiskNote> last_note(const ConfigText& file, DiskId disk) {
  std::optional<DiskNote> last;
  for (const DiskNote& note : file.disk_notes())
    if (note.id == disk) last = note;
  return last;
}

uint8_t server_with(const cli::NodeConfig& node, const std::string& path) {
  for (const auto& [instance, server] : node.servers)
    if (std::ranges::count(server.disks, path) != 0) return instance;
  return 0;
}

// Its node and path. A path that a successor has got since stays in sp.toml.
Result<DiskNote> place_of(const ConfigText& file, const ClusterView& view, DiskId id) {
  const auto note = last_note(file, id);
  const ClusterView::Disk* const disk = view.disk(id);
  if (disk != nullptr && !disk->device.empty() && file.config().nodes.contains(disk->node()))
    return DiskNote{id, disk->node(), disk->device, {}};
  if (note && file.config().nodes.contains(note->node))
    return DiskNote{id, note->node, note->path, {}};
  return Error(
      Code::not_found,
      fmt::format("disk {} does not exist, or sp.toml lacks its node. See 'sp-disk list'", id));
}

// Whether another disk has got its path.
bool has_successor(const ConfigText& file, const ClusterView& view, const DiskNote& old) {
  for (const auto& [key, disk] : view.disks)
    if (disk.id != old.id && disk.is_up() && disk.node() == old.node && disk.device == old.path)
      return true;
  DiskId owner = old.id;
  for (const DiskNote& note : file.disk_notes())
    if (note.node == old.node && note.path == old.path &&
        (note.id == old.id || !note.groups.empty()))
      owner = note.id;
  return owner != old.id;
}

// The note reserves the number, and tells a repeated command the path of a forgotten disk.
Status note_leaving(ConfigText& file, const ClusterView& view, const std::vector<DiskId>& disks) {
  for (const DiskId id : disks) {
    SP_TRY(const DiskNote place, place_of(file, view, id));
    const auto note = last_note(file, id);
    if ((!note || !note->groups.empty()) && !has_successor(file, view, place)) file.add_note(place);
  }
  return {};
}

// The servers that the node has in the end, and those that end.
void add_server_steps(Layout& layout, const ClusterView& view, NodeId id) {
  const cli::NodeConfig& node = layout.final_file->config().nodes.at(id);
  for (const auto& [instance, server] : node.servers)
    layout.steps.push_back(fmt::format("server {} {} {}", id, instance, server.port));
  for (const std::string& path : node.journals)
    layout.steps.push_back(fmt::format("flash {} {}", id, path));
  for (uint8_t instance = 1; instance <= limits::servers_per_node_max; ++instance) {
    if (node.servers.contains(instance) ||
        !view.services.servers.contains(std::to_string(id + 1000 * (instance - 1))))
      continue;
    layout.steps.push_back(fmt::format("end {} {}", id, instance));
  }
}

void remark_on_siblings(Layout& layout, const ClusterView& view, const ClusterView::Disk& disk,
                        const std::vector<DiskId>& leaving) {
  for (const auto& [key, other] : view.disks)
    if (!disk.serial.empty() && other.serial == disk.serial && other.node() == disk.node() &&
        std::ranges::count(leaving, other.id) == 0)
      layout.remarks.push_back(fmt::format(
          "disk {} is on the same drive as disk {}, and stays in use", other.id, disk.id));
}

Status add_leaving(Layout& layout, const ClusterView& view, const std::vector<DiskId>& disks) {
  layout.final_file = layout.file;
  std::set<NodeId> nodes(layout.nodes.begin(), layout.nodes.end());
  for (const DiskId id : disks) {
    SP_TRY(const DiskNote place, place_of(layout.file, view, id));
    const bool is_reused = has_successor(layout.file, view, place);
    if (!is_reused) SP_CHECK(layout.final_file->remove_disk(place.node, place.path));
    const ClusterView::Disk* const disk = view.disk(id);
    layout.steps.push_back(fmt::format("leave {} {} {}", place.node, id, place.path));
    if (nodes.insert(place.node).second) layout.nodes.push_back(place.node);
    if (disk == nullptr) continue;
    layout.leaving.push_back(id);
    remark_on_siblings(layout, view, *disk, disks);
    // A server would open the disk again for as long as it knows the path.
    if (!is_reused)
      layout.steps.push_back(fmt::format("restart {} {}", place.node, disk->server()));
  }
  for (const NodeId node : nodes) add_server_steps(layout, view, node);
  return {};
}

// sp.toml gets the paths under which the new system has found the disks.
Status follow_found_disks(ConfigText& file, const ClusterView& view, NodeId node,
                          const Computer& computer) {
  for (const auto& [id, path] : computer.found) {
    const ClusterView::Disk* const disk = view.disk(id);
    if (disk == nullptr || disk->node() != node || disk->device == path) continue;
    if (server_with(file.config().nodes.at(node), path) == 0)
      SP_CHECK(file.add_disks(node, disk->server(), {path}));
    const auto groups = view.groups_with(id);
    if (const auto note = last_note(file, id); !groups.empty() && (!note || note->path != path))
      file.add_note({id, node, path, groups});
    const auto is_there = [disk](const auto& found) { return found.second == disk->device; };
    if (std::ranges::none_of(computer.found, is_there))
      SP_CHECK(file.remove_disk(node, disk->device));
  }
  return {};
}

void add_target_steps(Layout& layout, const ClusterView& view, NodeId node) {
  for (const auto& [number, client] : view.services.clients) {
    if (client.node != node || client.target.empty()) continue;
    const std::string protocol = client.target.substr(0, client.target.find(' '));
    const std::string instance = client.target.substr(client.target.rfind('.') + 1);
    if (protocol == "nfs")
      layout.remarks.emplace_back(
          "this node has served shares. Set up sp-nfs there again by sp-share(8)");
    else
      layout.steps.push_back(fmt::format("unit {} sp-{}@{}", node, protocol, instance));
  }
}

// Moves as few disks as possible. Servers keep their numbers, and so their settings.
Status spread_disks(ConfigText& file, NodeId node, size_t count) {
  std::map<uint8_t, std::vector<std::string>> wanted;
  std::vector<std::string> loose;
  for (const auto& [instance, server] : file.config().nodes.at(node).servers) {
    auto& list = wanted.size() < count ? wanted[instance] : loose;
    list.insert(list.end(), server.disks.begin(), server.disks.end());
  }
  if (file.config().nodes.at(node).servers.size() == count) return {};
  for (uint8_t instance = 1; wanted.size() < count; ++instance) wanted.try_emplace(instance);
  const auto disk_count = [](const auto& server) { return server.second.size(); };
  while (true) {
    auto& [instance, fewest] = *std::ranges::min_element(wanted, {}, disk_count);
    auto& source = loose.empty() ? std::ranges::max_element(wanted, {}, disk_count)->second : loose;
    if (&source != &loose && source.size() <= fewest.size() + 1) return {};
    const std::string path = source.back();
    source.pop_back();
    fewest.push_back(path);
    SP_CHECK(file.remove_disk(node, path));
    SP_CHECK(file.add_disks(node, instance, {path}));
  }
}

}  // namespace

const ClusterView::Node* node_called(const ClusterView& view, const std::string& word) {
  const ClusterView::Node* found = nullptr;
  for (const auto& [key, node] : view.nodes)
    if ((key == word || node.name == word || without_port(node.address) == word) &&
        (found == nullptr ||
         (found->status == "removed" && (node.status != "removed" || node.id > found->id))))
      found = &node;
  return found;
}

Status check_new_drives_suffice(const ClusterView& view, const Layout& layout) {
  const NodeId node = layout.drives.front().node;
  uint64_t used_bytes = 0, kept_bytes = 0, new_bytes = 0;
  for (const PlacedDrive& placed : layout.drives) {
    if (placed.drive.capacity_bytes == 0) return {};
    new_bytes += placed.drive.capacity_bytes;
  }
  for (const auto& [key, disk] : view.disks) {
    if (disk.node() != node) continue;
    used_bytes += disk.used_bytes;
    if (std::ranges::count(layout.leaving, disk.id) == 0) kept_bytes += disk.sector_count * 512;
  }
  const uint64_t needed_bytes = used_bytes * 100 / limits::fill_percent_planned;
  if (needed_bytes <= kept_bytes + new_bytes) return {};
  return Error(Code::refused,
               fmt::format("the new drive is too small for the data of {}; nothing was changed. "
                           "It has space for {}, and needs at least {}",
                           layout.file.config().nodes.at(node).name, format_size(new_bytes),
                           format_size(needed_bytes - kept_bytes)));
}

Status check_disks_may_leave(cli::Remote& remote, const ClusterView& view, const Layout& layout) {
  if (layout.leaving.empty()) return {};
  SP_TRY(const api::Value answer,
         remote.get(fmt::format("SpDisksCheckRemoval/{}", fmt::join(layout.leaving, ","))));
  const std::string loss = answer["loss"].text_or_empty(),
                    misfit = answer["misfit"].text_or_empty();
  if (loss.empty() && misfit.empty()) return {};
  if (loss.empty() && !layout.drives.empty()) return check_new_drives_suffice(view, layout);
  return Error(
      Code::refused,
      fmt::format(
          "disk {} cannot leave: {}", fmt::join(layout.leaving, ", "),
          loss.empty() ? misfit + ". Add a node or a drive first, with 'sp-setup --add'" : loss));
}

Result<NodeId> node_of_disks(const ConfigText& file, const ClusterView& view,
                             const std::vector<DiskId>& disks) {
  std::set<NodeId> nodes;
  for (const DiskId id : disks) {
    SP_TRY(const DiskNote place, place_of(file, view, id));
    nodes.insert(place.node);
  }
  if (nodes.size() == 1) return *nodes.begin();
  return Error(Code::invalid,
               "name the disks of one node, and replace those of the next one afterwards");
}

Result<Layout> plan_disk_removal(ConfigText file, const ClusterView& view,
                                 const std::vector<DiskId>& disks) {
  SP_CHECK(note_leaving(file, view, disks));
  Layout layout{std::move(file)};
  SP_CHECK(add_leaving(layout, view, disks));
  return layout;
}

Result<Layout> plan_replacement(ConfigText file, const ClusterView& view, const Computer& computer,
                                const std::vector<DiskId>& disks,
                                const std::vector<std::string>& groups) {
  SP_CHECK(note_leaving(file, view, disks));
  SP_TRY(Layout layout, plan_growth(std::move(file), {computer}, view, groups, disks));
  for (const PlacedDrive& placed : layout.drives)
    if (std::ranges::count(disks, placed.first_id) != 0)
      return Error(Code::invalid,
                   fmt::format("{} is disk {} itself, which is up. Name the new drive",
                               placed.drive.given_path, placed.first_id));
  SP_CHECK(add_leaving(layout, view, disks));
  return layout;
}

Result<Layout> plan_return(ConfigText file, const ClusterView& view, const Computer& computer,
                           const std::vector<std::string>& groups) {
  const ClusterView::Node* const node = node_called(view, computer.addresses.front());
  if (node == nullptr || node->status == "removed" || !file.config().nodes.contains(node->id))
    return Error(Code::not_found,
                 fmt::format("no node has the address {}. A new node joins with 'sp-setup --add'",
                             computer.addresses.front()));
  SP_CHECK(follow_found_disks(file, view, node->id, computer));
  const bool has_new_drive = std::ranges::any_of(computer.drives, [&](const Drive& drive) {
    return std::ranges::none_of(computer.found, [&](const auto& found) {
      return found.second == drive.disk_paths().front();
    });
  });
  std::vector<DiskId> leaving, absent;
  std::vector<std::string> kept;
  for (const auto& [key, disk] : view.disks) {
    if (disk.node() != node->id) continue;
    const auto note = last_note(file, disk.id);
    if (computer.found.contains(disk.id))
      kept.push_back(fmt::format("keep {} {} {}", node->id, disk.id, computer.found.at(disk.id)));
    else if (!disk.is_up())
      (has_new_drive || (note && note->groups.empty()) ? leaving : absent).push_back(disk.id);
  }
  SP_TRY(Layout layout, plan_replacement(std::move(file), view, computer, leaving, groups));
  layout.steps.insert(layout.steps.end(), kept.begin(), kept.end());
  add_target_steps(layout, view, node->id);
  for (const DiskId id : absent)
    layout.remarks.push_back(fmt::format(
        "no drive has disk {0}, so it stays down. Later, run 'sp-setup --replace-disk {0} DRIVE'",
        id));
  return layout;
}

Result<Layout> plan_servers(ConfigText file, const ClusterView& view, const std::string& name,
                            size_t count) {
  const ClusterView::Node* const node = node_called(view, name);
  if (node == nullptr || node->status == "removed" || !file.config().nodes.contains(node->id))
    return Error(Code::not_found, fmt::format("there is no node '{}'. See 'sp-node list'", name));
  size_t disk_count = 0;
  for (const auto& [instance, server] : file.config().nodes.at(node->id).servers)
    disk_count += server.disks.size();
  if (count == 0 || count > std::min<size_t>(disk_count, limits::servers_per_node_max))
    return Error(
        Code::invalid,
        fmt::format("{} has {} disks. Each server needs one, and a node has from 1 to {} servers",
                    node->name, disk_count, limits::servers_per_node_max));
  SP_CHECK(spread_disks(file, node->id, count));
  Layout layout{std::move(file), {node->id}};
  SP_CHECK(add_leaving(layout, view, {}));
  for (const auto& [key, disk] : view.disks) {
    const uint8_t server = server_with(layout.file.config().nodes.at(node->id), disk.device);
    if (disk.node() != node->id || server == 0 || server == disk.server()) continue;
    if (!disk.is_up() && view.services.servers.at(std::to_string(disk.server_number)).is_running())
      return Error(Code::transient,
                   fmt::format("disk {} is down. Replace or remove it first", disk.id));
    layout.steps.push_back(
        fmt::format("move {} {} {} {}", node->id, disk.id, disk.server(), server));
  }
  return layout;
}

}  // namespace sp::setup

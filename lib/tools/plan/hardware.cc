#include "tools/plan/hardware.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "platform/base/limits.h"
#include "platform/base/text.h"
#include "platform/base/units.h"
#include "storage/disk/large_drives.h"
#include "tools/plan/amounts.h"

namespace sp::plan {
namespace {

constexpr uint64_t disk_count_max = limits::disks_max - 1;

// Of each disk that a drive of this size becomes.
Result<std::vector<uint64_t>> capacities_of(uint64_t size_bytes) {
  std::vector<disk::Part> parts{{0, size_bytes}};
  if (const uint64_t count = disk::parts_advised(size_bytes); count > 1) {
    SP_TRY(parts, disk::plan_parts(size_bytes, static_cast<uint32_t>(count)));
  }
  std::vector<uint64_t> capacities;
  for (const disk::Part& part : parts) {
    SP_TRY(const disk::Layout layout, disk::plan_layout(part.size_bytes));
    capacities.push_back(layout.data_bytes);
  }
  return capacities;
}

Status check_spelling(const char* what, const std::string& given, const std::string& known) {
  if (given == known || lower_case(given) != lower_case(known)) return {};
  return Error(Code::invalid, fmt::format("{} '{}' differs from '{}' only in case; write both "
                                          "alike, or choose another name",
                                          what, given, known));
}

Result<std::vector<std::string>> rack_names(std::string_view racks, uint64_t nodes) {
  std::vector<std::string> names;
  if (racks.empty()) return std::vector<std::string>(1);
  if (racks.find_first_not_of("0123456789") == std::string_view::npos) {
    const auto count = parse_number(racks, nodes);
    if (!count.ok() || *count == 0)
      return Error(Code::invalid,
                   fmt::format("{} nodes can be in 1 to {} racks, not in {}", nodes, nodes, racks));
    for (uint64_t i = 1; i <= *count; ++i) names.push_back(fmt::format("new rack {}", i));
    return names;
  }
  for (size_t start = 0; start <= racks.size();) {
    const size_t end = std::min(racks.find(',', start), racks.size());
    names.emplace_back(trimmed(racks.substr(start, end - start)));
    if (names.back().empty())
      return Error(Code::invalid, fmt::format("the racks '{}' include an empty name", racks));
    start = end + 1;
  }
  return names;
}

}  // namespace

Result<Drives> parse_drives(std::string_view text, std::string_view unit) {
  Drives drives;
  std::string_view size = trimmed(text);
  for (const std::string_view times : {"x", "X", "*", "\u00d7"}) {
    const size_t at = size.find(times);
    if (at == std::string_view::npos) continue;
    const auto count = parse_number(trimmed(size.substr(0, at)), disk_count_max);
    if (!count.ok() || *count == 0)
      return Error(Code::invalid, fmt::format("'{}' is not 1 to {} drives, written as 8x3.84TB",
                                              text, disk_count_max));
    drives.count = *count;
    size = trimmed(size.substr(at + times.size()));
    break;
  }
  SP_TRY(drives.size_bytes, parse_bytes(size, unit));
  constexpr uint64_t bytes_max = disk::parts_max * disk::disk_bytes_advised;
  if (drives.size_bytes < disk::device_bytes_min || drives.size_bytes > bytes_max)
    return Error(Code::invalid,
                 fmt::format("'{}' is {}, but a drive has {} to {}; write its size as 3.84TB", size,
                             format_size(drives.size_bytes), format_size(disk::device_bytes_min),
                             format_size(bytes_max)));
  return drives;
}

size_t Hardware::disk_count() const {
  size_t count = 0;
  for (const Node& node : nodes) count += node.disks.size();
  return count;
}

uint64_t Hardware::capacity_bytes() const {
  uint64_t bytes = 0;
  for (const Node& node : nodes)
    for (const Disk& disk : node.disks) bytes += disk.capacity_bytes;
  return bytes;
}

bool Hardware::has_racks() const {
  return std::any_of(nodes.begin(), nodes.end(), [](const Node& n) { return !n.rack.empty(); });
}

std::vector<std::string> Hardware::rooms() const {
  std::vector<std::string> names;
  for (const Node& node : nodes)
    if (!node.room.empty() && std::ranges::count(names, node.room) == 0) names.push_back(node.room);
  return names;
}

Status Hardware::fill_two_rooms() {
  struct Tally {
    uint64_t bytes = 0, servers = 0, voters = 0;
  };
  std::vector<std::string> names = rooms();
  if (names.size() > 2)
    return Error(Code::invalid, fmt::format("the nodes are in {} rooms, not in two", names.size()));
  while (names.size() < 2) names.push_back(fmt::format("new room {}", names.size() + 1));
  std::map<std::string, Tally> tallies;
  std::map<std::string, std::string> room_of_rack;
  const auto count = [&](const Node& node) {
    Tally& tally = tallies[node.room];
    for (const Disk& disk : node.disks) tally.bytes += disk.capacity_bytes;
    tally.servers += node.disks.empty() ? 0 : 1;
    tally.voters += node.voting ? 1 : 0;
    if (!node.rack.empty() && !node.room.empty()) room_of_rack[node.rack] = node.room;
  };
  const auto needs_room = [](const Node& node) { return node.room.empty() && !node.disks.empty(); };
  for (const Node& node : nodes)
    if (!needs_room(node)) count(node);
  for (Node& node : nodes) {
    if (!needs_room(node)) continue;
    const std::string& smaller = names[tallies[names[1]].bytes < tallies[names[0]].bytes ? 1 : 0];
    node.room = room_of_rack.contains(node.rack) ? room_of_rack[node.rack] : smaller;
    node.voting = tallies[node.room].voters < 2;
    count(node);
  }
  for (const std::string& name : names)
    if (tallies[name].servers < 2)
      return Error(Code::invalid,
                   "each of two rooms needs at least two servers; add nodes or racks");
  if (tallies[""].voters > 0) return {};
  notes.emplace_back("a witness in a third place is assumed");
  return add("new witness", has_racks() ? "witness" : "", {0, 0});
}

Status Hardware::add(const std::string& name, const std::string& rack, Drives drives) {
  Node* node = nullptr;
  for (Node& known : nodes) {
    SP_CHECK(check_spelling("node", name, known.name));
    SP_CHECK(check_spelling("rack", rack, known.rack));
    if (known.name == name) node = &known;
  }
  if (node != nullptr && !rack.empty() && rack != node->rack)
    return Error(Code::invalid,
                 fmt::format("node '{}' cannot be in rack '{}', because it is in {}", name, rack,
                             node->rack.empty() ? "no rack" : "rack '" + node->rack + "'"));
  if (node == nullptr && nodes.size() >= limits::nodes_max)
    return Error(Code::invalid, fmt::format("node '{}' is one too many: a cluster has at most {} "
                                            "nodes",
                                            name, limits::nodes_max));
  std::vector<uint64_t> capacities;
  if (drives.count > 0) {
    SP_TRY(capacities, capacities_of(drives.size_bytes));
  }
  if (disk_count() + unused_disks + drives.count * capacities.size() > disk_count_max)
    return Error(
        Code::invalid,
        fmt::format("too many drives at node '{}': a cluster has at most {} disks{}", name,
                    disk_count_max,
                    capacities.size() > 1
                        ? fmt::format(", and each of these drives becomes {}", capacities.size())
                        : ""));
  if (node == nullptr) node = &nodes.emplace_back(Node{name, rack, true, {}});
  for (uint64_t i = 0; i < drives.count; ++i, ++drive_count)
    for (const uint64_t capacity : capacities) node->disks.push_back({capacity, drive_count});
  return {};
}

Status Hardware::add_nodes(uint64_t count, const std::vector<Drives>& drives,
                           std::string_view racks) {
  SP_TRY(const std::vector<std::string> names, rack_names(racks, count));
  for (uint64_t i = 0; i < count; ++i)
    for (const Drives& some : drives)
      SP_CHECK(add(fmt::format("new node {}", i + 1), names[i % names.size()], some));
  return {};
}

Hardware hardware_of_cluster(const api::Value& layout, const api::Value& placement_group) {
  std::set<int64_t> chosen;
  for (const api::Value& id : placement_group["disks"].elements())
    chosen.insert(id.integer_or_zero());
  Hardware hardware;
  uint32_t not_up = 0;
  for (const api::Value& given : layout["nodes"].elements()) {
    Hardware::Node& node = hardware.nodes.emplace_back();
    node.name = given["name"].text_or_empty();
    node.rack = given["faultSet"].text_or_empty();
    node.room = given["room"].text_or_empty();
    node.voting = given["voting"].boolean_or_false();
    std::map<std::string, uint32_t> drives;  // by serial number
    for (const api::Value& disk : given["disks"].elements()) {
      const bool wanted =
          placement_group.is_null() || chosen.contains(disk["id"].integer_or_zero());
      const int64_t capacity = disk["capacity"].integer_or_zero();
      if (!wanted || disk["state"].text_or_empty() != "up" || capacity <= 0) {
        ++hardware.unused_disks;
        not_up += wanted ? 1 : 0;
        continue;
      }
      const std::string serial = disk["serial"].text_or_empty();
      if (serial.empty() || !drives.contains(serial)) drives[serial] = hardware.drive_count++;
      node.disks.push_back({static_cast<uint64_t>(capacity), drives[serial]});
    }
  }
  if (not_up > 0)
    hardware.notes.push_back(
        fmt::format("disks that are not up, or are being drained, do not count: {}", not_up));
  return hardware;
}

}  // namespace sp::plan

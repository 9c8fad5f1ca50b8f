#include "rescue/rebuild/items.h"

#include <fmt/format.h>

#include <chrono>
#include <map>

#include "cluster/map/band_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "platform/base/client_id.h"
#include "platform/base/units.h"

namespace sp::rescue {

namespace {

Item item_of(const map::Map& map, const map::Volume& volume) {
  const bool snapshot = is_snapshot(map, volume.id);
  Item item{snapshot ? "snapshot" : "volume", volume.id, volume.name, volume.size_bytes,
            "template " + volume.template_name};
  if (const auto trashed = map.trash.find(volume.id); trashed != map.trash.end())
    item.detail += ", deleted, was '" + trashed->second.name + "'";
  const auto lineage = map.lineages.find(volume.id);
  const auto source =
      lineage == map.lineages.end() ? map.volumes.end() : map.volumes.find(lineage->second.source);
  if (source != map.volumes.end()) item.detail += ", of " + source->second.name;
  return item;
}

// Owners and holders come and go, and are left out. So are secrets.
void add_targets(const map::Map& map, std::vector<Item>& items) {
  for (const auto& [name, row] : map.target_groups)
    items.push_back({"target-group", row.number, name, 0, std::string(name_of(row.protocol))});
  for (const auto& [address, row] : map.portals)
    items.push_back({"portal", row.number, address, 0,
                     fmt::format("group {}{}{}", row.group, row.home == 0 ? "" : ", ",
                                 row.home == 0 ? "" : map::target_text(row.home))});
  std::map<uint32_t, std::string> hosts;
  for (const auto& [name, row] : map.target_hosts) {
    hosts[row.number] = name;
    items.push_back({"host", row.number, name, 0,
                     fmt::format("from {}{}", row.networks.empty() ? "anywhere" : row.networks,
                                 map.host_secrets.contains(name) ? ", with a secret" : "")});
  }
  const auto name_of_volume = [&map](VolumeId id) {
    return map::exported_volume(map, id).value_or(map::Volume()).name;
  };
  for (const auto& [volume, row] : map.exports) {
    std::string to = row.open ? " all hosts" : "";
    for (const uint32_t number : row.hosts) to += ' ' + hosts[number];
    items.push_back(
        {"export", volume, name_of_volume(volume), 0,
         fmt::format("{}, {}, to{}", row.group.empty() ? "no group" : "group " + row.group,
                     row.read_only ? "ro" : "rw", to.empty() ? " no host" : to)});
  }
  for (const auto& [volume, row] : map.shares)
    items.push_back(
        {"share", volume, row.name, 0,
         fmt::format("of {}, at {}, to {}", name_of_volume(volume), row.ip, row.clients)});
}

std::string text_of(const Item& item) {
  return fmt::format("{}{}{}", item.name, item.size_bytes == 0 ? "" : ", ",
                     item.size_bytes == 0 ? "" : format_size(item.size_bytes)) +
         (item.detail.empty() ? "" : ", " + item.detail);
}

}  // namespace

std::vector<Item> items_of(const map::Map& map) {
  const map::Mark mark = mark_of(map);
  std::vector<Item> items;
  items.push_back(
      {"cluster", 0, map.cluster.name, 0,
       fmt::format("id {:016x}, index {}, era {}, incarnation {}, feature level {}", map.cluster.id,
                   map.index, mark.era, mark.incarnation, map.cluster.feature_level)});
  for (const auto& [id, node] : map.nodes)
    items.push_back({"node", id, node.name, 0,
                     node.address +
                         (node.other_addresses.empty() ? "" : " and " + node.other_addresses) +
                         (node.voting ? ", votes" : "")});
  for (const auto& [id, disk] : map.disks)
    items.push_back({"disk", id, std::to_string(id), disk.capacity_bytes,
                     fmt::format("server {} on node {}, {}", disk.server.instance, disk.server.node,
                                 disk.device)});
  for (const auto& [name, row] : map.templates) {
    const map::Coding* const coding = map::coding_of(map, row.group);
    items.push_back(
        {"template", row.group, name, row.size_bytes,
         fmt::format("{} copies, {} disk sets{}", row.copies,
                     map.groups.count(row.group) != 0 ? map.groups.at(row.group).set_count : 0,
                     coding == nullptr ? "" : ", erasure " + map::scheme_text(coding->data))});
  }
  for (const bool snapshots : {false, true})
    for (const auto& [id, volume] : map.volumes)
      if (is_snapshot(map, id) == snapshots) items.push_back(item_of(map, volume));
  for (const auto& [key, row] : map.attachments) {
    const auto volume = map.volumes.find(row.volume);
    items.push_back({"attachment", row.volume,
                     volume == map.volumes.end() ? "" : volume->second.name, 0,
                     fmt::format("{}, {}", map::target_text(row.client),
                                 row.rights == map::Rights::read_only ? "ro" : "rw")});
  }
  add_targets(map, items);
  return items;
}

std::vector<Difference> differences(const map::Map& before, const map::Map& after) {
  using Key = std::tuple<std::string, uint64_t, std::string>;
  const auto by_key = [](const map::Map& map) {
    std::map<Key, Item> items;
    for (Item& item : items_of(map)) {
      // A volume may get another name, a client may have several.
      const std::string part = item.kind == "attachment" ? item.detail : "";
      const bool by_name = item.kind == "template" || item.kind == "portal";
      const Key key(item.kind, by_name ? 0 : item.id, by_name ? item.name : part);
      items.emplace(key, std::move(item));
    }
    return items;
  };
  const std::map<Key, Item> first = by_key(before), second = by_key(after);
  std::vector<Difference> found;
  for (const auto& [key, item] : first)
    if (second.count(key) == 0) found.push_back({"removed", item, ""});
  for (const auto& [key, item] : second) {
    const auto old = first.find(key);
    if (old == first.end())
      found.push_back({"added", item, ""});
    else if (text_of(old->second) != text_of(item))
      found.push_back({"changed", item, text_of(old->second)});
  }
  return found;
}

std::string date_text(int64_t ms) {
  if (ms == 0) return "-";
  using namespace std::chrono;
  const sys_time<milliseconds> time{milliseconds(ms)};
  const auto day = floor<days>(time);
  const year_month_day date(day);
  const hh_mm_ss clock(floor<seconds>(time - day));
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", int(date.year()),
                     unsigned(date.month()), unsigned(date.day()), clock.hours().count(),
                     clock.minutes().count(), clock.seconds().count());
}

}  // namespace sp::rescue

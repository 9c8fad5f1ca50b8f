#include "rescue/rebuild/items.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <ctime>
#include <map>

#include "cluster/map/band_rules.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/table.h"
#include "cluster/map/target_rules.h"
#include "cluster/map/token_rules.h"
#include "platform/base/client_id.h"
#include "platform/base/units.h"
#include "rescue/rebuild/row_text.h"

namespace sp::rescue {

namespace {

std::string limits_detail(const map::Limits& limits) {
  std::string text;
  const char* const scale = limits.per_gib ? " per GiB" : "";
  if (limits.iops != 0)
    text +=
        fmt::format(", iops {}{}{}", limits.iops, limits.iops_in_thousandths ? "/1000" : "", scale);
  if (limits.bytes_per_second != 0)
    text += fmt::format(", bytes_per_second {}{}", limits.bytes_per_second, scale);
  if (limits.guaranteed_iops != 0)
    text += fmt::format(", guaranteed_iops {}", limits.guaranteed_iops);
  return text;
}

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
  if (lineage != map.lineages.end())
    item.detail += other_fields(lineage->second, "volume layer frozen source cut");
  item.detail += limits_detail(volume.limits) +
                 other_fields(volume,
                              "id name size_bytes template_name allocation_group root created_ms "
                              "iops bytes_per_second born_in born_as");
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
    items.back().detail += other_fields(row, "name number networks");
    if (const auto found = map.host_secrets.find(name); found != map.host_secrets.end())
      items.back().secret = found->second.secret + '\n' + found->second.target_secret;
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
    if (row.physical_block_bytes != map::Export().physical_block_bytes)
      items.back().detail += fmt::format(", physical_block_bytes {}", row.physical_block_bytes);
  }
  for (const auto& [volume, row] : map.shares)
    items.push_back(
        {"share", volume, row.name, 0,
         fmt::format("of {}, at {}, to {}", name_of_volume(volume), row.ip, row.clients) +
             other_fields(row, "volume name ip prefix clients owner")});
}

template <class Key, class Row>
Item item_of_row(const char* kind, const Key& key, const Row& row, const std::string& skipped) {
  Item item{.kind = kind, .detail = other_fields(row, "id name " + skipped).erase(0, 2)};
  if constexpr (std::is_same_v<Key, SetId>) {
    item.name = fmt::format("{}.{}", key.group, key.index);
  } else if constexpr (std::is_same_v<Key, ServiceId>) {
    item.name = fmt::format("{}.{}.{}", static_cast<int>(key.kind), key.node, key.instance);
  } else {
    item.name = fmt::format("{}", key);
  }
  if constexpr (std::is_integral_v<Key>) item.id = key;
  if constexpr (requires { row.name; }) item.name = row.name;
  return item;
}

void add_tokens(const map::Map& map, std::vector<Item>& items) {
  auto tokens = map.tokens;
  tokens.emplace(map::first_token_id, map::first_token(map.tokens));
  for (const auto& [id, row] : tokens) {
    items.push_back(item_of_row("token", id, row,
                                "digest old_digest created_ms used_ms old_used_ms used_from"));
    items.back().secret = row.digest;
  }
}

// The switch has no default, so a new table does not compile until it is listed here.
void add_table(const map::Map& map, map::Table table, std::vector<Item>& items) {
  const auto add = [&items](const char* kind, const auto& rows, const char* skipped) {
    for (const auto& [key, row] : rows) items.push_back(item_of_row(kind, key, row, skipped));
  };
  using enum map::Table;
  switch (table) {
    case placement_group: return add("placement-group", map.placement_groups, "");
    case bucket: return add("bucket", map.buckets, "pairs");
    case removed_node: return add("removed-node", map.removed_nodes, "");
    case move: return add("move", map.moves, "volume cut next position last");
    case maintenance: return add("maintenance", map.maintenance, "node");
    case loss: return add("loss", map.losses, "allocation_group set_index kept grown sources");
    case reservation: return add("reservation", map.reservations, "volume");
    case node_key: return add("node-key", map.node_keys, "node changed_ms");
    case disk_encryption: return add("encryption", map.disk_encryption, "disk secret_id problem");
    case audit_loss: return add("audit-loss", map.audit_losses, "service");
    case secret_key: return add("sealing-key", map.secret_keys, "holders");
    case token: return add_tokens(map, items);
    case tenant: return add("tenant", map.tenants, "");
    case former_tenant: return add("former-tenant", map.former_tenants, "");
    case client_host: return add("client-host", map.client_hosts, "beacon address");
    case system_member:
      return add("member", map.system_members, "membership contact_version public_keys");
    case departure: return add("departure", map.departures, "reader base pass cut");
    case arrival: return add("arrival", map.arrivals, "contents");
    case remote_export: return add("remote-export", map.remote_exports, "export_key born_in");
    case replica: return add("replica", map.replicas, "snapshot");
    // items_of() has words of its own for these.
    case cluster:
    case era:
    case node:
    case disk:
    case disk_care:
    case template_:
    case group:
    case coding:
    case volume:
    case lineage:
    case trash:
    case attachment:
    case target_name:
    case target_group:
    case portal:
    case target_host:
    case host_secret:
    case export_:
    case share:
    // The cluster derives these from the others, or changes them by itself.
    case service:
    case set:
    case band:
    case layer:
    case cut:
    case trim:
    case clock:
    case sealing:
    case visit:
    case forward:
    case directory_entry:
    case directory_share:
    case shadow:
    case export_mark: return;
  }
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
  items.back().detail += other_fields(map.cluster,
                                      "id name feature_level incarnation volume_last group_last "
                                      "generation_last active_mgmt reloads trust_version");
  for (const auto& [id, row] : map.target_names)
    items.back().detail += other_fields(row, "id group_last host_last");
  for (const auto& [id, node] : map.nodes)
    items.push_back({"node", id, node.name, 0,
                     node.address +
                         (node.other_addresses.empty() ? "" : " and " + node.other_addresses) +
                         (node.voting ? ", votes" : "") +
                         other_fields(node, "id name voting up address other_addresses")});
  for (const auto& [id, disk] : map.disks) {
    items.push_back({"disk", id, std::to_string(id), disk.capacity_bytes,
                     fmt::format("server {} on node {}, {}", disk.server.instance, disk.server.node,
                                 disk.device)});
    if (!disk.description.empty()) items.back().detail += ", description " + disk.description;
    if (const auto care = map.disk_care.find(id); care != map.disk_care.end())
      items.back().detail +=
          other_fields(care->second,
                       "disk out_ms times_out counted_ms tests scrubs scrub_paused_ms healed_ms "
                       "unhealed_groups suspensions reads_allowed_at outdated_in "
                       "outdated_accepted");
  }
  for (const auto& [name, row] : map.templates) {
    const map::Coding* const coding = map::coding_of(map, row.group);
    items.push_back(
        {"template", row.group, name, row.size_bytes,
         fmt::format("{} copies, {} disk sets{}", row.copies,
                     map.groups.count(row.group) != 0 ? map.groups.at(row.group).set_count : 0,
                     coding == nullptr ? "" : ", erasure " + map::scheme_text(coding->data))});
    items.back().detail +=
        limits_detail(row.limits) +
        other_fields(row, "name copies size_bytes allocation_group iops bytes_per_second");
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
  for (int number = 1; number <= static_cast<int>(map::table_last); ++number)
    add_table(map, static_cast<map::Table>(number), items);
  return items;
}

std::vector<Difference> differences(const map::Map& before, const map::Map& after) {
  using Key = std::tuple<std::string, uint64_t, std::string>;
  const auto by_key = [](const map::Map& map) {
    std::map<Key, Item> items;
    for (Item& item : items_of(map)) {
      // A volume may get another name, a client may have several.
      const std::string part = item.kind == "attachment" ? item.detail : "";
      const bool by_name = item.kind == "template" || item.kind == "portal" ||
                           (item.id == 0 && item.kind != "cluster");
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
    else if (old->second.secret != item.secret && !old->second.secret.empty() &&
             !item.secret.empty())
      found.push_back({"changed", item, text_of(old->second) + ", another stored secret"});
    else if (text_of(old->second) != text_of(item))
      found.push_back({"changed", item, text_of(old->second)});
  }
  return found;
}

std::string date_text(int64_t ms) {
  std::tm parts{};
  const std::time_t time = ms / 1000;
  if (ms == 0 || gmtime_r(&time, &parts) == nullptr) return "-";
  return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", parts);
}

}  // namespace sp::rescue

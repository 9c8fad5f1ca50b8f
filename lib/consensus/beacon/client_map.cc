#include "consensus/beacon/client_map.h"

#include <algorithm>

#include "cluster/map/field_codec.h"
#include "cluster/map/limit_rules.h"

namespace sp::beacon {

namespace {

constexpr bool is_for_all_clients(map::Table table) {
  using map::Table;
  return table == Table::cluster || table == Table::node || table == Table::removed_node ||
         table == Table::disk || table == Table::group || table == Table::set ||
         table == Table::era;
}

// The node or host of a row that each of them has, or nothing.
std::optional<NodeId> owner_of_row(const map::Change& change) {
  if (change.table == map::Table::service) return map::decode_value<ServiceId>(change.key)->node;
  if (change.table == map::Table::node_key || change.table == map::Table::client_host)
    return map::decode_value<NodeId>(change.key);
  return std::nullopt;
}

}  // namespace

map::Map ClientMap::begin(const map::Map& map, VolumeId named) {
  map::Map part;
  part.index = map.index;
  part.cluster = map.cluster;
  map::for_each_row_type([&]<class Row>(std::type_identity<Row>) {
    if constexpr (is_for_all_clients(map::Rows<Row>::table))
      map::Rows<Row>::in(part) = map::Rows<Row>::in(map);
  });
  for (const auto& [id, row] : map.services) {
    if (needs_rows_of(id.node)) part.services.emplace(id, row);
  }
  for (const auto& [id, row] : map.node_keys) {
    if (needs_rows_of(id)) part.node_keys.emplace(id, row);
  }
  if (const auto own = map.client_hosts.find(client_); own != map.client_hosts.end())
    part.client_hosts.insert(*own);
  for (const auto& [key, row] : map.visits) {
    if (row.client == client_) part.visits.emplace(key, row);
  }
  for (const auto& [key, row] : map.forwards) {
    if (row.client == client_) part.forwards.emplace(key, row);
  }
  volumes_.insert(named);
  for (const auto& [key, row] : map.attachments) {
    if (row.client != client_) continue;
    part.attachments.emplace(key, row);
    volumes_.insert(row.volume);
  }
  std::erase_if(volumes_, [&](VolumeId id) { return !map.volumes.contains(id); });
  tenants_.clear();
  for (const VolumeId id : volumes_) {
    part.volumes[id] = map.volumes.at(id);
    if (const map::Tenant* const tenant = map::limited_tenant_of(map, map.volumes.at(id))) {
      part.tenants[tenant->name] = *tenant;
      tenants_.insert(tenant->name);
    }
    if (const auto row = map.lineages.find(id); row != map.lineages.end())
      part.lineages[id] = row->second;
  }
  return part;
}

// `due`: the tenants of the volumes that are sent. `changed`: those whose rows have changed.
void ClientMap::follow_tenants(const map::Map& map, std::set<std::string> due,
                               const std::set<std::string>& changed,
                               std::vector<map::Change>& part) {
  for (const std::string& name : changed) {
    const auto is_its = [&](VolumeId id) {
      const auto row = map.volumes.find(id);
      return row != map.volumes.end() && row->second.tenant == name;
    };
    if (tenants_.contains(name) || std::ranges::any_of(volumes_, is_its)) due.insert(name);
  }
  for (const std::string& name : due) {
    const auto row = map.tenants.find(name);
    if (row != map.tenants.end() && !row->second.rates.empty()) {
      tenants_.insert(name);
      part.push_back(map::to_change(row->second));
    } else if (tenants_.erase(name) != 0) {
      part.push_back(map::to_removal<map::Tenant>(name));
    }
  }
}

std::vector<map::Change> ClientMap::follow(const map::Map& map,
                                           const std::vector<map::Change>& changes,
                                           VolumeId named) {
  std::vector<map::Change> part;
  std::set<VolumeId> due;  // whose rows are sent as they are in the end
  std::set<std::string> due_tenants, changed_tenants;
  if (named != 0 && !volumes_.contains(named)) due.insert(named);
  for (const map::Change& change : changes) {
    if (is_for_all_clients(change.table)) {
      part.push_back(change);
    } else if (const auto owner = owner_of_row(change)) {
      if (needs_rows_of(*owner)) part.push_back(change);
    } else if (change.table == map::Table::tenant) {
      changed_tenants.insert(*map::decode_value<std::string>(change.key));
    } else if (change.table == map::Table::visit) {
      if (map::decode_value<map::Rows<map::Visit>::Key>(change.key)->first == client_)
        part.push_back(change);
    } else if (change.table == map::Table::forward) {
      if (map::decode_value<map::AttachmentKey>(change.key)->second == client_)
        part.push_back(change);
    } else if (change.table == map::Table::volume || change.table == map::Table::lineage) {
      const VolumeId id = *map::decode_value<VolumeId>(change.key);
      if (volumes_.contains(id)) due.insert(id);
    } else if (change.table == map::Table::attachment) {
      const auto [volume, client] = *map::decode_value<map::AttachmentKey>(change.key);
      if (client != client_) continue;
      part.push_back(change);
      // Also when it was sent before: a client that was ahead of this beacon has skipped that.
      due.insert(volume);
    }
  }
  for (const VolumeId id : due) {
    if (const auto row = map.volumes.find(id); row != map.volumes.end()) {
      volumes_.insert(id);
      due_tenants.insert(row->second.tenant);
      part.push_back(map::to_change(row->second));
    } else {
      volumes_.erase(id);
      part.push_back(map::to_removal<map::Volume>(id));
    }
    const auto lineage = map.lineages.find(id);
    part.push_back(lineage != map.lineages.end() ? map::to_change(lineage->second)
                                                 : map::to_removal<map::Lineage>(id));
  }
  follow_tenants(map, std::move(due_tenants), changed_tenants, part);
  return part;
}

}  // namespace sp::beacon

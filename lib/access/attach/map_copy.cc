#include "access/attach/map_copy.h"

#include "cluster/map/limit_rules.h"

namespace sp::attach {

MapCopy::Update MapCopy::update(const member::View& from, const std::vector<map::Change>* changes,
                                const std::set<VolumeId>& volumes, ClientId client) {
  const map::Map& map = from.map();
  Update update{.is_whole = changes == nullptr, .time = from.time()};
  update.rows.index = map.index;
  update.rows.cluster = map.cluster;
  if (update.is_whole) {
    update.rows.nodes = map.nodes;
    update.rows.node_keys = map.node_keys;
    update.rows.eras = map.eras;
    update.rows.services = map.services;
    update.rows.disks = map.disks;
    update.rows.groups = map.groups;
    update.rows.sets = map.sets;
  } else {
    for (const map::Change& change : *changes) {
      if (change.table == map::Table::node || change.table == map::Table::service ||
          change.table == map::Table::disk || change.table == map::Table::group ||
          change.table == map::Table::set || change.table == map::Table::node_key ||
          change.table == map::Table::era)
        update.changes.push_back(change);
    }
  }
  for (const VolumeId id : volumes) {
    if (const auto row = map.volumes.find(id); row != map.volumes.end()) {
      update.rows.volumes[id] = row->second;
      if (const map::Tenant* const tenant = map::limited_tenant_of(map, row->second))
        update.rows.tenants.try_emplace(tenant->name, *tenant);
    }
    if (const map::Attachment* const row = map.attachment(id, client))
      update.rows.attachments[{id, client}] = *row;
    if (const auto row = map.forwards.find({id, client}); row != map.forwards.end())
      update.rows.forwards.insert(*row);
  }
  return update;
}

void MapCopy::apply(Update update) {
  time_ = update.time;
  if (update.is_whole) {
    map_ = std::move(update.rows);
    return;
  }
  for (const map::Change& change : update.changes) {
    const bool applied = map::apply(map_, change);
    SP_ASSERT(applied);  // the Member has applied the same bytes
  }
  map_.index = update.rows.index;
  map_.cluster = update.rows.cluster;
  map_.volumes = std::move(update.rows.volumes);
  map_.tenants = std::move(update.rows.tenants);
  map_.attachments = std::move(update.rows.attachments);
  map_.forwards = std::move(update.rows.forwards);
}

}  // namespace sp::attach

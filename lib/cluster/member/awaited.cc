#include "cluster/member/awaited.h"

#include <algorithm>

#include "cluster/map/cluster_row.h"
#include "cluster/map/field_codec.h"

namespace sp::member {

namespace {

bool changes_settings(const map::Map& before, const map::Change& change) {
  const auto row = change.row ? map::decode_value<map::Cluster>(*change.row) : std::nullopt;
  return !row || !map::has_same_settings(before.cluster, *row);
}

bool is_new_volume(const map::Map& before, const map::Change& change) {
  return change.table == map::Table::volume && change.row &&
         map::decode_value<VolumeId>(change.key).value_or(0) > before.cluster.volume_last;
}

// The next primary of a set may have to wait until an earlier one knows (beacon/leader.h).
bool has_acted_in(const map::Map& before, const map::Change& change, ServiceId server) {
  const auto row = before.sets.find(map::decode_value<SetId>(change.key).value_or(SetId{}));
  return row != before.sets.end() && std::ranges::any_of(row->second.acting, [&](DiskId id) {
           const auto disk = before.disks.find(id);
           return disk != before.disks.end() && disk->second.server == server;
         });
}

}  // namespace

Awaited awaited_of(const map::Map& before, const std::vector<map::Change>& changes,
                   ServiceId server) {
  constexpr Awaited all{true, true};
  const auto is_of_move = [](const auto& cut) { return cut.second.snapshots.empty(); };
  if (changes.empty() || std::ranges::any_of(before.cuts, is_of_move)) return all;
  Awaited awaited;
  bool has_layers = false, explains_layers = false;
  for (const map::Change& change : changes) {
    switch (change.table) {
      case map::Table::bucket:
      case map::Table::directory_entry:
      case map::Table::directory_share:
      case map::Table::shadow:
      case map::Table::clock: break;
      case map::Table::cluster:
        if (changes_settings(before, change)) return all;
        break;
      case map::Table::volume:
        if (!is_new_volume(before, change)) return all;
        explains_layers = true;
        break;
      case map::Table::cut:
        awaited.settled |= change.row.has_value();
        explains_layers = true;
        break;
      case map::Table::layer:
      case map::Table::lineage: has_layers = true; break;
      case map::Table::set:
        if (has_acted_in(before, change, server)) return all;
        awaited.settled = true;
        break;
      default: return all;
    }
  }
  // Neither a snapshot nor a clone: a volume may have gone back to a snapshot.
  return has_layers && !explains_layers ? all : awaited;
}

bool may_change_addresses(const map::Map& before, const std::vector<map::Change>& changes) {
  return std::ranges::any_of(changes, [&](const map::Change& change) {
    return change.table == map::Table::node ||
           (change.table == map::Table::cluster && changes_settings(before, change));
  });
}

}  // namespace sp::member

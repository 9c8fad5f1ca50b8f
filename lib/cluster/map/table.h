// The tables of the map by their numbers, which the wire, snapshots and content hashes carry: they
// never change.
#pragma once
#include <cstdint>

namespace sp::map {

enum class Table : uint8_t {
  cluster = 1,
  node,
  service,
  disk,
  placement_group,
  template_,
  group,
  set,
  volume,
  attachment,
  bucket,
  removed_node,
  layer,
  lineage,
  cut,
  move,
  trim,
  clock,
  era,
  disk_care,
  maintenance,
  trash,
  loss,
  target_name,
  target_group,
  portal,
  target_host,
  host_secret,
  export_,
  reservation,
  share,
  coding,
  band,
};
constexpr Table table_last = Table::band;

}  // namespace sp::map

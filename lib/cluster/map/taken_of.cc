#include "cluster/map/taken_of.h"

#include <charconv>
#include <optional>

namespace sp::map {

namespace {

constexpr char taken_of_tag[] = "sp-taken-of";

std::optional<GlobalId> taken_of_by_tag(const Volume& snapshot) {
  const auto tag = snapshot.tags.find(taken_of_tag);
  if (tag == snapshot.tags.end()) return std::nullopt;
  const std::string& text = tag->second;
  const char* const end = text.data() + text.size();
  GlobalId id;
  std::from_chars(text.data(), end, id.cluster, 32);
  std::from_chars(text.data() + (text.rfind('.') + 1), end, id.serial, 32);
  if (global_id_text(id.cluster, id.serial) != text) return std::nullopt;
  return id;
}

}  // namespace

GlobalId taken_of(const Map& map, VolumeId snapshot) {
  const Lineage& lineage = map.lineages.at(snapshot);
  if (lineage.source_born_as != 0) return {lineage.source_born_in, lineage.source_born_as};
  const Volume& row = map.volumes.at(snapshot);
  const auto tagged = row.moves != 0 ? taken_of_by_tag(row) : std::nullopt;
  return tagged.value_or(born_of(map, lineage.source));
}

void put_taken_of(const Map& map, VolumeId snapshot, MovedRow& moved) {
  if (map.cluster.feature_level < level_of_taken_of) return;
  const GlobalId id = taken_of(map, snapshot);
  moved.tags[taken_of_tag] = global_id_text(id.cluster, id.serial);
}

void store_taken_of(Volume& snapshot, Lineage& lineage) {
  const auto id = taken_of_by_tag(snapshot);
  if (!id) return;
  snapshot.tags.erase(taken_of_tag);
  lineage.source_born_in = id->cluster;
  lineage.source_born_as = id->serial;
}

}  // namespace sp::map

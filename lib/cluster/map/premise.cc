#include "cluster/map/premise.h"

#include "cluster/map/field_codec.h"
#include "cluster/map/global_id.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::map {

namespace {

std::unordered_set<VolumeId> layers_below_living(const Map& map) {
  std::unordered_set<VolumeId> in_use;
  for (const auto& [id, lineage] : map.lineages) {
    if (is_in_trash(map, id)) continue;
    VolumeId layer = parent_of(map, lineage.layer);
    while (layer != 0 && in_use.insert(layer).second) layer = parent_of(map, layer);
  }
  return in_use;
}

bool has_source(const Map& map, const Lineage& snapshot) {
  return snapshot.source != snapshot.volume && map.volumes.contains(snapshot.source);
}

// Empty: nothing has happened to it.
std::string_view news_of(const Map& map, const Seen& then) {
  if (!map.volumes.contains(then.volume)) return "is gone";
  if (SP_PLANTED_BUG(map_ignores_premise)) return {};
  const Seen now = seen_of(map, then.volume);
  if (now == then) return {};
  if (now.deleted_ms != then.deleted_ms) return then.deleted_ms ? "was restored" : "was deleted";
  if (now.snapshot != then.snapshot) return now.snapshot ? "became a snapshot" : "became a volume";
  if (now.delete_at_s != then.delete_at_s) return "got another date";
  return now.labels != then.labels ? "got another name or other tags" : "got other users";
}

}  // namespace

bool is_needed(const Map& map, VolumeId snapshot) {
  const Lineage& lineage = map.lineages.at(snapshot);
  return has_source(map, lineage) || map.layers.at(lineage.layer).children != 0;
}

bool is_needed_by_living(const Map& map, VolumeId snapshot, LayersInUse& in_use) {
  const bool needed = is_needed(map, snapshot);
  if (!needed || map.trash.empty()) return needed;
  const Lineage& lineage = map.lineages.at(snapshot);
  if (has_source(map, lineage) && !is_in_trash(map, lineage.source)) return true;
  if (!in_use) in_use = layers_below_living(map);
  return in_use->contains(lineage.layer);
}

Seen seen_of(const Map& map, VolumeId volume) {
  const Volume& row = map.volumes.at(volume);
  Seen seen{.volume = volume};
  seen.labels = crc64(encode_value(row.tags), crc64(encode_value(row.name)));
  if (const auto trashed = map.trash.find(volume); trashed != map.trash.end())
    seen.deleted_ms = trashed->second.deleted_ms;
  seen.snapshot = is_snapshot(map, volume);
  if (seen.snapshot) seen.delete_at_s = map.lineages.at(volume).delete_at_s;
  if (seen.delete_at_s != with_last_child) return seen;
  LayersInUse in_use;
  seen.needed = is_needed(map, volume);
  seen.needed_by_living = is_needed_by_living(map, volume, in_use);
  return seen;
}

Status check_premise(const Map& map, const Premise& premise) {
  for (const Seen& seen : premise.volumes)
    if (const std::string_view news = news_of(map, seen); !news.empty())
      return Error(Code::stale, "~" + global_id_text(map, seen.volume) + " " + std::string(news) +
                                    " meanwhile; look again");
  if (SP_PLANTED_BUG(map_ignores_premise)) return {};
  for (const auto& [name, version] : premise.buckets) {
    const auto bucket = map.buckets.find(name);
    if (version != (bucket == map.buckets.end() ? 0 : bucket->second.version))
      return Error(Code::stale, "bucket '" + name + "' has changed meanwhile; look again");
  }
  return {};
}

}  // namespace sp::map

#include "cluster/map/remote_export_rules.h"

#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "platform/base/planted.h"

namespace sp::map {

VolumeId export_key(const Map& map, VolumeId volume) {
  const auto mark = map.export_marks.find(volume);
  const bool is_back = mark != map.export_marks.end() && mark->second.exporter == map.cluster.id;
  return is_back ? mark->second.key : volume;
}

std::optional<Volume> exported_volume(const Map& map, VolumeId key) {
  const auto remote = map.remote_exports.find(key);
  const bool has_moved = remote != map.remote_exports.end();
  if (const auto row = map.volumes.find(has_moved ? remote->second.serial : key);
      row != map.volumes.end())
    return row->second;
  if (!has_moved) return std::nullopt;
  const RemoteExport& heard = remote->second;
  return Volume{.id = key,
                .name = heard.name,
                .size_bytes = heard.size_bytes,
                .tenant = heard.tenant,
                .born_in = heard.born_in,
                .born_as = heard.born_as,
                .moves = heard.moves};
}

bool exports_snapshot(const Map& map, VolumeId key) {
  const auto remote = map.remote_exports.find(key);
  return remote != map.remote_exports.end() ? remote->second.is_snapshot : is_snapshot(map, key);
}

uint32_t generation_of_export(const Map& map, VolumeId key, ClientId service) {
  if ((!map.exports.contains(key) && !map.shares.contains(key)) || owner_of(map, key) != service)
    return 0;
  if (const auto remote = map.remote_exports.find(key); remote != map.remote_exports.end())
    return remote->second.granted;
  const Attachment* const row = map.attachment(key, service);
  return row != nullptr ? row->generation : 0;
}

std::optional<ExportMark> export_mark_of(const Map& map, VolumeId volume) {
  if (const auto mark = map.export_marks.find(volume); mark != map.export_marks.end())
    return mark->second;
  if (!is_exported(map, volume)) return std::nullopt;
  return ExportMark{volume, map.cluster.id, volume, 0, owner_of(map, volume)};
}

bool is_news(const Map& map, const GrantExports::Item& item) {
  const ExportMark& asked = item.mark;
  const auto found = map.export_marks.find(asked.volume);
  if (found == map.export_marks.end() || is_in_transit(map, asked.volume)) return false;
  const ExportMark& mark = found->second;
  if (mark.exporter != asked.exporter || mark.key != asked.key) return false;
  if (item.is_ended || asked.generation > mark.generation) return true;
  if (asked.generation < mark.generation) return SP_PLANTED_BUG(export_takes_old_generation);
  // The guest was removed, or had no place when the volume arrived.
  return asked.service == mark.service && mark.service != 0 &&
         map.attachment(mark.volume, number_of(map, {mark.exporter, mark.service})) == nullptr;
}

}  // namespace sp::map

#include "cluster/map/departure_rules.h"

#include <algorithm>

#include "cluster/map/field_codec.h"
#include "cluster/map/target_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"

namespace sp::map {

namespace {

bool moves_volume(const Departure& departure, VolumeId volume) {
  return std::ranges::binary_search(departure.volumes, volume);
}

// A recovery point stays whole: it goes with its virtual machine, or stays with another one.
bool goes_along(const Departure& departure, const Volume& row, const Lineage& lineage) {
  const auto entity = row.tags.find("vc-entity");
  if (entity == row.tags.end()) return moves_volume(departure, lineage.source);
  return entity->second == departure.entity && !row.tags.contains("sp-from");
}

MovedRow moved_row(const Map& map, const Departure& departure, VolumeId id, VolumeId content) {
  const Volume& row = map.volumes.at(id);
  const GlobalId born = born_of(map, id);
  const bool frozen = is_snapshot(map, id);
  return {.serial = id,
          .family = family_of(map, id),
          .content = content,
          .is_snapshot = frozen,
          .born_in = born.cluster,
          .born_as = born.serial,
          .moves = row.moves + 1,
          .name = row.name,
          .size_bytes = row.size_bytes,
          .template_name = template_at_destination(map, departure, id),
          .created_ms = row.created_ms,
          .delete_at_s = frozen ? map.lineages.at(id).delete_at_s : 0,
          .limits = row.limits,
          .tags = row.tags,
          .tenant = row.tenant};
}

void add_moved_attachments(const Map& map, VolumeId id, std::vector<MovedAttachment>& moved) {
  for (auto at = map.attachments.lower_bound({id, 0});
       at != map.attachments.end() && at->first.first == id; ++at) {
    const Attachment& row = at->second;
    if (map.service_of(row.client).instance != 1) continue;
    moved.push_back({id, system_client(map, row.client), row.rights == Rights::read_write,
                     row.state == AttachmentState::detaching, row.generation_of_device(),
                     row.device});
  }
  for (auto at = map.forwards.lower_bound({id, 0});
       at != map.forwards.end() && at->first.first == id; ++at) {
    const Forward& row = at->second;
    moved.push_back({id, system_client(map, row.client), row.may_write, row.is_detaching,
                     row.device_generation, row.device});
  }
}

}  // namespace

bool is_sound(const Arrival& row) {
  const size_t count = row.families.size();
  return row.copies.size() == count && row.targets.size() == count &&
         row.contents.size() == count && row.originals.size() == row.snapshots.size();
}

const Departure* departure_of(const Map& map, VolumeId volume) {
  for (const auto& [id, row] : map.departures) {
    if (row.is_open() && (row.snapshot == volume || moves_volume(row, volume))) return &row;
  }
  return nullptr;
}

bool is_in_doubt(const Map& map, VolumeId volume) {
  return std::ranges::any_of(map.departures, [volume](const auto& entry) {
    return entry.second.is_in_doubt && moves_volume(entry.second, volume);
  });
}

const Departure* departure_with_cut(const Map& map, VolumeId cut) {
  for (const auto& [id, row] : map.departures) {
    if (row.cut == cut) return &row;
  }
  return nullptr;
}

bool is_in_transit(const Map& map, VolumeId volume) {
  if (map.departures.empty() && map.arrivals.empty()) return false;
  const auto row = map.volumes.find(volume);
  return row != map.volumes.end() && row->second.transit != 0;
}

bool has_departed(const Map& map, const Volume& row) {
  const auto found = map.departures.find(row.transit);
  return found != map.departures.end() && found->second.phase == DeparturePhase::handed_over;
}

std::vector<VolumeId> snapshots_along(const Map& map, const Departure& departure) {
  if (departure.snapshot != 0) return {departure.snapshot};
  std::vector<VolumeId> snapshots;
  for (const auto& [id, lineage] : map.lineages) {
    if (!lineage.frozen || lineage.cut != 0) continue;
    const Volume& row = map.volumes.at(id);
    const bool goes =
        departure.is_open()
            ? row.transit == 0 && goes_along(departure, row, lineage) && !is_in_trash(map, id) &&
                  departure_of(map, id) == nullptr
            : row.transit == departure.id && std::ranges::count(departure.pass, id) == 0;
    if (goes) snapshots.push_back(id);
  }
  return snapshots;
}

VolumeId family_of(const Map& map, VolumeId volume) {
  const auto lineage = map.lineages.find(volume);
  return lineage != map.lineages.end() && lineage->second.frozen ? lineage->second.source : volume;
}

std::string template_at_destination(const Map& map, const Departure& departure, VolumeId volume) {
  if (!departure.template_name.empty()) return departure.template_name;
  const VolumeId family = family_of(map, volume);
  return map.volumes.at(moves_volume(departure, family) ? family : volume).template_name;
}

Manifest manifest_of(const Map& map, const Departure& departure,
                     const std::vector<VolumeId>& snapshots) {
  Manifest manifest;
  for (size_t i = 0; i < departure.volumes.size(); ++i) {
    const VolumeId content = i < departure.pass.size() ? departure.pass[i] : 0;
    manifest.rows.push_back(moved_row(map, departure, departure.volumes[i], content));
  }
  for (const VolumeId id : snapshots) manifest.rows.push_back(moved_row(map, departure, id, id));
  for (const MovedRow& row : manifest.rows)
    add_moved_attachments(map, row.serial, manifest.attachments);
  return manifest;
}

uint64_t checksum_of(const Manifest& manifest) { return crc64(encode_value(manifest)); }

std::string obstacle_of(const Map& map, VolumeId volume) {
  if (is_exported(map, volume)) return "is exported or shared; end that first";
  if (const Move* const move = move_that_needs(map, volume))
    return "is needed to move or rebase ~" + global_id_text(map, move->volume) + "; wait for that";
  size_t writers = 0;
  for (auto at = map.attachments.lower_bound({volume, 0});
       at != map.attachments.end() && at->first.first == volume; ++at) {
    const Attachment& row = at->second;
    const ServiceId id = map.service_of(row.client);
    const auto service = map.services.find(id);
    if (id.instance == 1) {
      writers += row.rights == Rights::read_write ? 1 : 0;
    } else if (row.device != mover_device && service != map.services.end() && service->second.up) {
      return "is attached to client " + std::to_string(row.client) +
             ", which is not sp-block and cannot follow it; end that process first";
    }
  }
  return writers > 1 ? "is attached read-write at several clients; detach all but one" : "";
}

ClientId number_of(const Map& map, const SystemClient& client) {
  if (client.home == map.cluster.id) {
    const auto host = map.client_hosts.find(client.client);
    const bool exists = host != map.client_hosts.end()
                            ? host->second.home == 0
                            : map.nodes.contains(service_of_client(client.client).node);
    return exists ? client.client : 0;
  }
  for (const auto& [number, row] : map.client_hosts) {
    if (row.home != 0 && row.home == client.home && row.home_client == client.client) return number;
  }
  return 0;
}

SystemClient system_client(const Map& map, ClientId number) {
  const auto row = map.client_hosts.find(number);
  if (row == map.client_hosts.end() || row->second.home == 0) return {map.cluster.id, number};
  return {row->second.home, row->second.home_client};
}

}  // namespace sp::map

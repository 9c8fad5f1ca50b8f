#include "cluster/map/map.h"

#include <algorithm>
#include <charconv>

#include "cluster/map/striping.h"
#include "platform/base/assert.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::map {

uint64_t Volume::end() const {
  return (size_bytes + limits::block_bytes - 1) / limits::block_bytes * limits::block_bytes;
}

Map::Map() = default;
Map::Map(const Map& other) = default;
Map::Map(Map&& other) noexcept = default;
Map& Map::operator=(const Map& other) = default;
Map& Map::operator=(Map&& other) noexcept = default;
Map::~Map() = default;

const Volume* Map::find_volume(std::string_view name) const {
  if (name.starts_with('~')) {
    VolumeId id = 0;
    const auto [end, error] = std::from_chars(name.data() + 1, name.data() + name.size(), id);
    if (error != std::errc{} || end != name.data() + name.size()) return nullptr;
    const auto found = volumes.find(id);
    return found == volumes.end() ? nullptr : &found->second;
  }
  for (const auto& [id, volume] : volumes)
    if (volume.name == name) return &volume;
  return nullptr;
}

GlobalId born_of(const Map& map, VolumeId volume) {
  const auto row = map.volumes.find(volume);
  if (const auto remote = map.remote_exports.find(volume); remote != map.remote_exports.end())
    return {remote->second.born_in, remote->second.born_as};
  if (row == map.volumes.end() || row->second.moves == 0) return {map.cluster.id, volume};
  return {row->second.born_in, row->second.born_as};
}

std::string global_id_text(const Map& map, VolumeId volume) {
  const GlobalId born = born_of(map, volume);
  return global_id_text(born.cluster, born.serial);
}

ServiceId Map::service_of(ClientId client) const {
  return is_host(client) && client_hosts.contains(client) ? service_of_host(client)
                                                          : service_of_client(client);
}

const Service* Map::server_of(DiskId disk) const {
  const auto found = disks.find(disk);
  if (found == disks.end()) return nullptr;
  const auto server = services.find(found->second.server);
  return server == services.end() ? nullptr : &server->second;
}

bool Map::disk_serves(DiskId disk) const {
  const auto found = disks.find(disk);
  if (found == disks.end() || !found->second.up) return false;
  const Service* server = server_of(disk);
  return server != nullptr && server->up;
}

const Attachment* Map::attachment(VolumeId volume, ClientId client) const {
  const auto found = attachments.find({volume, client});
  return found == attachments.end() ? nullptr : &found->second;
}

bool Map::is_deleted(VolumeId layer) const {
  const VolumeId id = layer_of_holes(layer);
  if (id > cluster.volume_last) return false;
  if (SP_PLANTED_BUG(map_sweeps_trash) && trash.count(id) != 0) return true;
  if (layers.count(id) != 0) return false;
  return volumes.count(id) == 0 || layer_of(*this, id) != id;
}

// The root volume's id is mixed, so that the first objects of volumes are spread over the sets; the
// following objects take the following sets.
Striping striping_of(const Map& map, const Volume& volume) {
  const auto group = map.groups.find(volume.group);
  SP_ASSERT(group != map.groups.end());
  const uint32_t set_count = group->second.set_count;
  const uint32_t first_count =
      group->second.first_set_count != 0 ? group->second.first_set_count : set_count;
  SP_ASSERT(std::has_single_bit(first_count));
  const auto low = static_cast<uint32_t>(mix64(volume.root) & (first_count - 1));
  const uint32_t first = start_of(low, first_count) & (std::bit_ceil(set_count) - 1);
  return {{volume.group, static_cast<uint16_t>(first)}, set_count};
}

uint32_t modulus_of(const Map& map, SetId set) {
  const auto group = map.groups.find(set.group);
  return group == map.groups.end() ? 1 : sp::modulus_of(set.index, group->second.set_count);
}

SetSpan span_of(const Map& map, SetId set) {
  const auto group = map.groups.find(set.group);
  if (group == map.groups.end() || group->second.first_set_count == 0) return {};
  const uint32_t first = group->second.first_set_count;
  const uint32_t count = sp::modulus_of(set.index, group->second.set_count);
  if (count == first) return {};
  return {static_cast<uint16_t>(first), static_cast<uint16_t>(count)};
}

SetId set_of(const Map& map, const Volume& volume, uint32_t object_index) {
  return striping_of(map, volume).set_of(object_index);
}

}  // namespace sp::map

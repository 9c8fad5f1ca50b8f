// How volumes and exports find each other when volumes move (map/remote_export.h). Pure.
#pragma once
#include <optional>

#include "cluster/map/map.h"

namespace sp::map {

// The key of the export or share that this cluster has of the volume. It is the serial unless the
// volume has come back from another member.
VolumeId export_key(const Map& map, VolumeId volume);
// The volume of the export with this key. If another member has it, the row holds only what was
// last heard: name, size, tenant and global id. Nothing: there is no such export and no such
// volume.
std::optional<Volume> exported_volume(const Map& map, VolumeId key);
bool exports_snapshot(const Map& map, VolumeId key);
// The generation under which this service may serve the export or share. It stays when the volume
// moves. 0: it is not the owner, or has no attachment yet.
uint32_t generation_of_export(const Map& map, VolumeId key, ClientId service);

// The mark that the volume has, or that it gets when it is handed over.
std::optional<ExportMark> export_mark_of(const Map& map, VolumeId volume);
// Whether the grant would change anything.
bool is_news(const Map& map, const GrantExports::Item& item);

}  // namespace sp::map

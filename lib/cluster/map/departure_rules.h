// What goes along in a move to another member (map/departure.h), and what is in its way. Pure.
#pragma once
#include <string_view>
#include <vector>

#include "cluster/map/map.h"

namespace sp::map {

// The device of the attachments through which a mover reads and writes.
inline constexpr std::string_view mover_device = "(move to another member)";
// The manifest has to fit into a command.
constexpr size_t manifest_bytes_max = size_t{900} << 10;

// Whether the lists of the row have the sizes that its readers rely on.
bool is_sound(const Arrival& row);

// The open departure that names this volume or snapshot, or null.
const Departure* departure_of(const Map& map, VolumeId volume);
bool is_in_doubt(const Map& map, VolumeId volume);
// The departure whose pass or hold this cut is, or null.
const Departure* departure_with_cut(const Map& map, VolumeId cut);

bool is_in_transit(const Map& map, VolumeId volume);   // Volume::transit
bool has_departed(const Map& map, const Volume& row);  // it is handed over, and not yet freed

// The snapshots that are to go along, oldest first. After the hand-over: those that have gone.
std::vector<VolumeId> snapshots_along(const Map& map, const Departure& departure);
// A departure that names both a snapshot and an entity moves the *remains* of deleted volumes: the
// recovery points of that entity, and the other snapshots of their volumes and of the named one's.
// Snapshots of one volume then share their blocks at the destination too.
inline bool moves_remains(const Departure& departure) {
  return departure.snapshot != 0 && !departure.entity.empty();
}
// Oldest first. Empty if the named snapshot, or its recovery point, has a volume here.
std::vector<VolumeId> remains_of(const Map& map, const Departure& departure);
VolumeId family_of(const Map& map, VolumeId volume);  // as in MovedRow
std::string template_at_destination(const Map& map, const Departure& departure, VolumeId volume);

// Of the volumes and these snapshots, which must exist. It is the same after the hand-over.
Manifest manifest_of(const Map& map, const Departure& departure,
                     const std::vector<VolumeId>& snapshots);
uint64_t checksum_of(const Manifest& manifest);

// Whether the client of the attachment can go on at another member: sp-block, and the service that
// owns the export or share of the volume.
bool follows_move(const Map& map, const Attachment& row);
// Why the volume or snapshot cannot be handed over as it is attached and shared now, as the end
// of a sentence about it. Empty if it can.
std::string obstacle_of(const Map& map, VolumeId volume);

// The number of a client here, or 0. A client of another member has one while it is a guest.
ClientId number_of(const Map& map, const SystemClient& client);
SystemClient system_client(const Map& map, ClientId number);

// Whether this client of the cluster is a guest of another member (map/guest.h).
bool visits_others(const Map& map, ClientId client);
// Whether it may have volumes of other members attached: as a guest, or after a hand-over.
bool uses_other_members(const Map& map, ClientId client);

}  // namespace sp::map

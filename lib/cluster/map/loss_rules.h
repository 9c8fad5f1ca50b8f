// Who may be affected by a loss of data (map/loss.h). A loss of coded data alone has a row whose
// `last` is 0. Pure.
#pragma once
#include "cluster/map/map.h"

namespace sp::map {

// Each disk set has a complete copy in service, and each band has enough columns.
bool can_read_all(const Map& map, GroupId group);
bool has_lost_since(const Map& map, GroupId group, int64_t since_ms);
// Such a loss, after which an outdated copy serves (AcceptLoss::keep).
bool serves_outdated_since(const Map& map, GroupId group, int64_t since_ms);
VolumeId origin_of(const Map& map, VolumeId volume);  // its lowest layer
// Of the largest volume or snapshot that has the same lowest layer.
uint32_t objects_of_relatives(const Map& map, const Volume& volume);
// Its lowest layer is older than the loss of a disk set or a band of its group.
bool stands_on_loss(const Map& map, const Volume& volume);
// That, or it was created before any loss in its group. Such a snapshot is no base for new data.
bool may_have_lost_data(const Map& map, const Volume& volume);

}  // namespace sp::map

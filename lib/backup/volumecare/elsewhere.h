// How to find the volume of a recovery point's snapshot in any member of a system.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "api/async_client.h"
#include "backup/volumecare/point.h"

namespace sp::keeper {

// "~ID", and the name that the volume had. A restored volume has another id than its points name.
std::vector<std::string> names_of_volume(const care::Row& snapshot);
bool is_volume_of(const care::Row& volume, const care::Row& snapshot);

struct FoundVolume {
  care::Row row;
  std::string cluster_id;
};
// None: that name is not of the snapshot's volume. An error: it is not known, for example because a
// member does not answer.
Task<Result<std::optional<FoundVolume>>> find_in_system(api::AsyncClient& client, std::string name,
                                                        care::Row snapshot);

}  // namespace sp::keeper

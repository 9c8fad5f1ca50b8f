// How to find the volume of a recovery point's snapshot in any member of a system. Pure.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "backup/volumecare/line.h"

namespace sp::keeper {

// "~ID", and the name that the volume had. A restored volume has another id than its points name.
std::vector<std::string> names_of_volume(const care::Row& snapshot);
Call find_in_system(const std::string& name);

bool is_volume_of(const care::Row& volume, const care::Row& snapshot);
// Reads the answer to find_in_system(). None: that name is not of the snapshot's volume. An error:
// it is not known, for example because a member does not answer.
Result<std::optional<care::Row>> volume_found(const Result<api::Value>& answer,
                                              const care::Row& snapshot);

}  // namespace sp::keeper

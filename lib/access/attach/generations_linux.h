// Under which generation of its attachment each device was made: one small file for each volume,
// which a restarted service compares before it takes a device over. A device never has the mark of
// another generation than its own: the mark is written before the device is made, and after the
// older device is gone.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "platform/base/result.h"

namespace sp::attach {

// Empty where no mark could be kept: the file system was full.
std::optional<uint32_t> marked_generation(const std::string& folder, uint64_t id);
Status mark_generation(const std::string& folder, uint64_t id, uint32_t generation);
Status remove_generation(const std::string& folder, uint64_t id);  // ok when it is not there

}  // namespace sp::attach

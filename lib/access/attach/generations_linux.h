// Under which generation of its attachment each device was made: one small file for each volume,
// which a restarted service compares before it takes a device over. A device never has the mark of
// another generation than its own: the mark is written before the device is made, and after the
// older device is gone. A second file names the member that owns the volume.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "platform/base/ids.h"
#include "platform/base/result.h"

namespace sp::attach {

// Empty where no mark could be kept: the file system was full.
std::optional<uint32_t> marked_generation(const std::string& folder, uint64_t id);
Status mark_generation(const std::string& folder, uint64_t id, uint32_t generation);
Status remove_generation(const std::string& folder, uint64_t id);  // ok when it is not there

struct OwnerMark {
  ClusterId owner = 0;
  std::string id_text;  // the name of the device's link by id
  bool operator==(const OwnerMark&) const = default;
};

std::optional<OwnerMark> marked_owner(const std::string& folder, uint64_t id);
// If the mark cannot be written, the earlier one is removed.
Status mark_owner(const std::string& folder, uint64_t id, const OwnerMark& mark);
Status remove_owner_mark(const std::string& folder, uint64_t id);  // ok when it is not there

}  // namespace sp::attach

// File systems that stand on a device, straight or with partitions, LVM and the like in between.
#pragma once
#include <map>
#include <string>

#include "platform/base/result.h"

namespace sp::attach {

// Unmounts them, the last mounted first. What is in use stays mounted, and what was written to it
// is on the device afterwards. Blocking, for as long as the device does not answer.
Status unmount_from(const std::string& node);

// For each mount point of a part of the file system /dev: the path of that part, such as /dev/nbd0.
std::map<std::string, std::string> bound_device_paths();

}  // namespace sp::attach

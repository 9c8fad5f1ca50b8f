// Disks of sp.toml for the commands that work while no server runs. They never drive a drive
// directly. Blocks.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::nvme {

// For nvme:SERIAL... the block device, after the drive service has given the drive back; for
// model:PATH the memory disk; any other path as it is. Code::refused: a server uses the drive.
// Code::not_found, Code::invalid.
Result<std::string> offline_path(const std::string& path);

// The same for each, in place.
Status use_offline_paths(std::vector<std::string>& paths);

}  // namespace sp::nvme

// What offline commands read: disks, logs of beacons, saved states.
#pragma once
#include <string>
#include <vector>

#include "rescue/rebuild/look.h"

namespace sp {

Result<std::vector<rescue::Seen>> look_at_places(const std::string& program,
                                                 const std::vector<std::string>& paths,
                                                 const disk::Keyring& keys);
// All of them together; an error names each that cannot be read.
Result<rescue::Evidence> evidence_of(const std::string& program,
                                     const std::vector<std::string>& paths,
                                     const disk::Keyring& keys);

int64_t now_ms();
// "-": standard output.
Status write_state_file(const std::string& path, bool overwrite, const rescue::StateFile& file);

}  // namespace sp

// What sp-disk-init does once its arguments are read. Everything here blocks.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/init_parts.h"

namespace sp {

// One disk, or one on each of `parts`; or journals likewise. A disk with `journal_path` gets that
// device as its journal. Neither is written unless both may be.
Result<std::vector<disk::MadeDisk>> make_disks(disk::InitRequest request,
                                               std::optional<uint64_t> parts,
                                               const std::string& journal_path);

}  // namespace sp

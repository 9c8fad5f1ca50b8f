// The PartCache on disk: one file without a name, which is written round and round. It takes its
// space at once, and is gone when the process ends. Thread rule: one thread; its calls block.
#pragma once
#include <memory>

#include "backup/stores/part_cache.h"
#include "platform/base/result.h"

namespace sp::backup {

Result<std::unique_ptr<stores::PartCache>> open_file_cache(const std::string& directory,
                                                           uint64_t size_bytes);

}  // namespace sp::backup

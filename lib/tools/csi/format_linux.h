// Gives an empty volume a file system, and never formats one that holds data.
//
// The rule is that of access/nfs/content.h. A mark goes into the first block, and the file system's
// first block replaces it last. So any worker can continue after an interruption. mkfs writes only
// to a temporary image, so it does no harm if it outlives this process.
//
// The mark is written only if the whole volume reads as zeros. If the controller has reported the
// volume as empty, fewer reads are enough. That report can be older than a file system that was
// created by it. So the reads cover each place where that file system would have its metadata.
// Thread rule: any thread, which it blocks.
#pragma once
#include "access/nfs/content.h"
#include "platform/base/log.h"
#include "tools/csi/device_linux.h"

namespace sp::csi {

struct FormatWish {
  std::string type;  // "ext4" or "xfs"; empty: either
  bool read_only = false;
  uint64_t empty_bytes = 0;  // the size at which the controller found it empty; 0: no such report
  std::string scratch_folder;
};

Result<share::Content> read_content(const Device& device);
// "ext4", "xfs", or empty for any other content.
std::string type_of(const share::Content& content);

// The file system that the volume has, or a new one. Code::refused for any other content.
Result<share::Content> have_file_system(const Device& device, const FormatWish& wish, Log& log);

}  // namespace sp::csi

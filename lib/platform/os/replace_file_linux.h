// Replaces a small file atomically: the text goes into a hidden draft beside the file, and the
// draft gets the file's name. A reader sees the old text or the new text, and never the new text
// with another owner or mode. A symbolic link of that name is replaced, and not followed.
// Thread rule: any thread. It blocks.
#pragma once
#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>

#include "platform/base/result.h"

namespace sp::os {

class Fd;

enum class Durability {
  cached,   // after a loss of power, the file may be old, empty or missing
  flushed,  // the text and the name are on the disk when the call succeeds
};

struct FileOwner {
  uid_t user = 0;
  gid_t group = 0;
};

struct Replacement {
  mode_t mode = 0600;  // the umask does not apply
  Durability durability = Durability::flushed;
  std::optional<FileOwner> owner;  // none: that of any new file of this process
  // A single writer always uses the same draft, and so removes what a crash has left. Concurrent
  // writers each use a draft with a random name.
  bool has_concurrent_writers = false;
};

// The error is system_error("write PATH"), with Code::no_space on a full file system. After an
// error, the draft is gone and the old file is unchanged, unless only the flush of the folder has
// failed.
Status replace_file(const std::string& path, std::string_view text, const Replacement& how);
// The same in a folder that the caller has opened. Only the last part of `path` is looked up.
Status replace_file(const Fd& folder, const std::string& path, std::string_view text,
                    const Replacement& how);

}  // namespace sp::os

// Where a path of rclone leads, by the remotes of rclone.conf. Pure.
#pragma once
#include <string>
#include <string_view>

namespace sp::backup {

struct Location {
  std::string path;              // absolute if it is a directory of this host
  bool has_other_names = false;  // a remote on the way renames the objects, as `crypt` does
};

// `path` ends with '/' or ':', and so does the result.
Location locate(std::string path, std::string_view config);

}  // namespace sp::backup

// Resolves a path one name at a time, and follows no symbolic link that the user of a service
// owns. The service would so choose the file that root opens. Each step holds a
// descriptor, so a name that is exchanged meanwhile cannot get around the check.
// Thread rule: any thread. The functions block.
#pragma once
#include <fcntl.h>
#include <sys/stat.h>

#include <string>

#include "platform/os/os_linux.h"

namespace sp::grant {

struct Walked {
  int error_number = 0;  // as of open(2); if it is 0, `fd` and `status` are valid
  std::string refusal;   // with EACCES: the rule that the path breaks
  os::Fd fd;             // with O_PATH, so no driver has seen an open yet
  struct stat status {};
  bool is_only_roots = true;  // no other user can change the file, or where the path leads

  // Code::refused for a refusal, else as os::system_error.
  Status outcome(const std::string& path) const;
};

// A relative path starts at `directory`.
Walked walk(const std::string& path, int directory = AT_FDCWD);

// The path that opens exactly the file of this descriptor.
std::string handle_of(const os::Fd& fd);

// Otherwise a service could link any file of root into its directory.
bool are_hard_links_protected();

}  // namespace sp::grant

// sp-attach --libvirt: the <disk> element with which libvirt gives a volume to a virtual machine.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::cli {

struct LibvirtDisk {
  std::string target;  // the disk's name in the domain, such as vda; empty: not asked for
  bool device = false;

  void add(Options& options);
  // Attaches nothing. Returns the exit code.
  int print(Remote& remote, const std::string& name, bool read_only) const;
};

}  // namespace sp::cli

// What udev is told of our devices, so that systemd has a unit for each of their names and
// /etc/fstab can name them: udev knows only names that its rules give. The links themselves are
// made without it (links_linux.h). packaging/systemd/90-storpool.rules reads what is written here.
// Without a running udev nothing happens.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::attach {

// `node` is /dev/loop3 or the like. Names that it had stay, as it may be mounted by them: until it
// is gone, or another device gets them. Code::invalid for a path that the rule could not pass on as
// it is.
Status tell_udev(const std::string& node, const std::vector<std::string>& paths);
// The device has lost its names, or is gone.
void withdraw_from_udev(const std::string& node);

// Nothing in sysfs shows which program serves a ublk device. So 61-storpool-guests.rules needs this
// mark before the device starts.
void mark_ublk_for_udev(const std::string& node, bool is_ours);

// The content of the file that the rule imports; Code::invalid as above.
Result<std::string> udev_properties(const std::vector<std::string>& paths);

}  // namespace sp::attach

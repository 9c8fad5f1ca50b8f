// Gives a service its part of the state directory, before the service starts (sp-users(7)).
//
// The directory itself stays root's and is sticky. So the beacon can create and replace its own
// files, but cannot replace the directories in which sp-block and sp-nfs work as root. No link that
// a service may have made is followed. Needs root.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::grant {

// `service` is "beacon" or "mgmt", and runs as `user`. A second call changes nothing.
Status prepare_state(const std::string& state_dir, const std::string& service,
                     const std::string& user);
// On a host that is no node, lets sp-stat read the key. A node's beacon has done that.
Status prepare_host_key(const std::string& state_dir);

}  // namespace sp::grant

// Keeps a libvirt domain under AppArmor from the sockets of other domains. Many kernels, among them
// Debian's 6.12, do not ask AppArmor when a process connects to a socket file. So the server checks
// the profile of its peer against the list that sp-confine(8) keeps for each domain.
// A peer without such a list may connect. Any thread; the files are in /proc and /run.
#pragma once
#include <string>

#include "platform/os/os_linux.h"

namespace sp::vhost {

// For an accepted connection. The error says why the peer must be refused.
Status check_confinement(const os::Fd& connection);

// `label` is as in /proc/PID/attr/apparmor/current, and `domains` is the folder of sp-confine.
Status check_domain_socket(std::string_view label, const std::string& domains,
                           const std::string& socket);

}  // namespace sp::vhost
